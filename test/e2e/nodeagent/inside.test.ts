// @module-tag ci
/**
 * Tests what programs in a container see of their limits, cgroups and runtime, with every runc on the PATH.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../lib/logger.ts';
import { type Cgroups, detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { makeNamespace } from '../../../nodeagent/namespaces.ts';
import { networkDirectory, unmountTaskNetworks } from '../../../nodeagent/network/task-networks.ts';
import { OciRuntime } from '../../../nodeagent/runtime/oci/oci-runtime.ts';
import { makeSkeleton } from '../../../nodeagent/runtime/oci/root-filesystem.ts';
import type { ContainerSpec, ContainerStartFailure } from '../../../nodeagent/runtime/runtime.ts';
import { eventually } from '../../kit/eventually.ts';
import { tracesOf } from './machine-traces.ts';

const found = (process.env['PATH'] ?? '')
  .split(delimiter)
  .map((directory) => join(directory, 'runc'))
  .filter((path) => existsSync(path));
const runcs = [...new Set(found.map((path) => realpathSync(path)))];

const own = { base: 1_048_576 };
/** Mounts the host's programs, which include Java and Node.js, into an otherwise empty image. */
const programs = ['/usr', '/etc/alternatives'].map((path) => ({
  source: path,
  destination: path,
  readOnly: true,
}));
const memoryBytes = 256 * 2 ** 20;

describe.each(runcs)('containers of %s', (runc) => {
  const marker = `gantry-test-${randomBytes(3).toString('hex')}`;
  const rootDirectory = mkdtempSync(join(tmpdir(), `${marker}-`));
  const runDirectory = `/run/${marker}`;
  const network = join(networkDirectory(runDirectory), 'task');
  const ownNetwork = { path: network, users: `${network}.users` };
  const rootfs = join(rootDirectory, 'image');
  const runtime = new OciRuntime({ rootDirectory, runDirectory, logger: silentLogger, runc });
  let cgroups: Cgroups;
  let count = 0;

  beforeAll(async () => {
    cgroups = (await detectCgroups()) as Cgroups;
    makeSkeleton(rootfs);
    mkdirSync(networkDirectory(runDirectory), { recursive: true });
    await makeNamespace('net', network, { range: own, path: ownNetwork.users });
  });
  afterAll(async () => {
    for (const cid of await runtime.list()) await runtime.delete(cid);
    await runtime.close();
    await cgroups.killAll(`/${marker}`);
    await cgroups.remove(`/${marker}`);
    await unmountTaskNetworks(runDirectory);
    for (const directory of [rootDirectory, runDirectory])
      rmSync(directory, { recursive: true, force: true });
    expect(tracesOf(marker)).toEqual([]);
  });

  /** Runs the command in a container and returns its output, or the reason why it cannot start. */
  async function says(
    args: string[],
    changes: Partial<ContainerSpec> = {},
  ): Promise<string | ContainerStartFailure> {
    const cid = `c-${count++}`;
    const logPath = join(rootDirectory, `${cid}.log`);
    const refusal = await runtime.create({
      cid,
      args,
      logPath,
      cgroupPath: `/${marker}/task`,
      hostname: 'web-0-0',
      env: ['PATH=/bin:/usr/bin'],
      workingDir: '/',
      user: { uid: 0, gid: 0 },
      root: { from: 'image', rootfs, digest: '' },
      readOnlyRoot: false,
      mounts: programs,
      limits: { cpuShares: 100, cpuMilli: 1000, memoryBytes, pids: 512, oomScoreAdj: 0 },
      ...changes,
    });
    if (refusal) return refusal;
    await runtime.start(cid);
    await eventually(`${cid} ends`, async () => (await runtime.state(cid)).status === 'exited');
    await runtime.delete(cid);
    return readFileSync(logPath, 'utf8').replaceAll(/^\S+ std(out|err) [FP] /gm, '');
  }

  describe.each<{ name: string; with: Partial<ContainerSpec> }>([
    { name: 'the users of the node', with: {} },
    { name: 'users of their own', with: { userRange: own } },
    { name: 'users and a network of their own', with: { userRange: own, networkNamespace: ownNetwork } },
  ])('with $name', ({ with: changes }) => {
    it('have only their own output in their log', async () => {
      expect(await says(['echo', 'hello'], changes)).toBe('hello\n');
    });

    it('report why they cannot start', async () => {
      expect(await says(['/no/such'], changes)).toMatchObject({
        reason: 'ContainerCannotRun',
        message: expect.stringMatching(/^runc create failed: .*"\/no\/such".*no such file or directory$/),
      });
    });

    it('see only their own cgroup, as the root', async () => {
      const text = String(await says(['cat', '/proc/self/cgroup', '/proc/self/mountinfo'], changes));
      const groups = text.match(/^\d+:.*:.*$/gm) ?? [];
      expect(groups.filter((line) => !line.endsWith(':/'))).toEqual([]);
      const mounts = [...text.matchAll(/^\d+ \d+ \S+ (\S+) (\S+) .* - (cgroup2?) /gm)];
      expect(mounts.length).toBeGreaterThan(0);
      expect(mounts.filter(([, root]) => root !== '/')).toEqual([]);
      const places = mounts.map(([, , place]) => place);
      expect(places).toEqual([...new Set(places)]);
    });

    it('expose their memory limit to Node.js', async () => {
      const script =
        'console.log(process.constrainedMemory(), v8.getHeapStatistics().heap_size_limit < 2**29)';
      expect(await says(['node', '-e', script], changes)).toBe(`${memoryBytes} true\n`);
    });

    it('expose their limits to Java', async () => {
      const text = await says(['java', '-XshowSettings:system', '-version'], changes);
      expect(text).toMatch(/Effective CPU Count: 1\n/);
      expect(text).toMatch(/Memory Limit: 256\.00M\n/);
    });
  });
});
