// @module-tag ci
/**
 * Tests CA rotation in a single process, with the command, the signing controllers, and two servers and a
 * node that use real files.
 */
import { existsSync } from 'node:fs';
import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ConfigMap, Node, Secret } from '../../../api/kinds/resources.ts';
import { certificatesIn } from '../../../api/meta/certificates/certificate.ts';
import { isTrustedBy } from '../../../api/meta/certificates/trust.ts';
import { issueCertificate } from '../../../api/server/access/pki.ts';
import { createRequest, nodeCertificates, serverCaSpec } from '../../../client/access/certificate-request.ts';
import { readCredentialsRecord } from '../../../client/access/credentials-record.ts';
import { createJoinToken } from '../../../client/access/join-tokens.ts';
import { loadClusterConfig } from '../../../client/access/kubeconfig.ts';
import { mergeContext } from '../../../client/access/kubeconfig-file.ts';
import type { Client } from '../../../client/client.ts';
import { readKeyPair } from '../../../cluster/certificates.ts';
import { renewAdmin } from '../../../cluster/credentials/renew-admin.ts';
import { finishCaRotation, rotateCa } from '../../../cluster/credentials/rotate-ca.ts';
import type { RotationContext } from '../../../cluster/credentials/rotation-progress.ts';
import { followOnce } from '../../../cluster/credentials/server-rotation.ts';
import { writeJson } from '../../../cluster/host/json-file.ts';
import { publishClusterInfo } from '../../../cluster/install/join-info.ts';
import { ensureOwnCertificates } from '../../../cluster/install/machine-certificates.ts';
import { createMachineHome, type MachineHome, machineHome } from '../../../cluster/install/machine-home.ts';
import { writeIdentity } from '../../../cluster/install/node-identity.ts';
import { publishMember } from '../../../cluster/install/store-directory.ts';
import { signingCaPath } from '../../../cluster/plan.ts';
import { issue, parseRequest } from '../../../controllers/access/certificate-signer/signing.ts';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { CredentialsWatch } from '../../../nodeagent/credentials/credentials-watch.ts';
import { followCaRotation } from '../../../nodeagent/credentials/follow-rotations.ts';
import { addNode, TestServer } from '../../api/server/test-server.ts';
import { ControlPlane } from '../../controllers/control-plane.ts';
import { eventually } from '../../kit/eventually.ts';

/**
 * Runs timers 50 times faster. A virtual clock would not work, because key generation and file I/O take real
 * time.
 */
const clock: Clock = {
  now: () => systemClock.now(),
  monotonicMs: () => systemClock.monotonicMs(),
  after: (delayMs, callback) => systemClock.after(delayMs / 50, callback),
};
const output = { out: () => {}, err: () => {}, isTerminal: false, colours: false };
const read = (...path: string[]): Promise<string> => readFile(join(...path), 'utf8');

let directory: string;
let plane: ControlPlane;
let servers: MachineHome[];
let nodePki: string;
let oldRoot: string;
let running: { stop(): Promise<void> }[];
let nodeFollower: Loop;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gantry-rotation-'));
  [servers, running] = [[], []];
  const api = await TestServer.start();
  api.server.advertise({ address: '10.0.0.1', port: 6443 });
  plane = ControlPlane.around(api);
  await publishClusterInfo(plane.client, { cluster: 'test', name: 's1', address: '10.0.0.1' });
  const [first, second] = [await addServer(1), await addServer(2)];
  oldRoot = await read(first.pki, 'ca.crt');
  const signer = join(second.pki, 'authority');
  plane.startControllers(undefined, {
    signing: { certificate: `${signer}.crt`, key: `${signer}.key`, mostSeconds: 86_400 },
    certificateAuthority: () => read(second.pki, 'ca.crt'),
    isChosen: (name) => name.startsWith('certificate-') || name === 'root-certificates',
  });
  await addNode(api, 'n3', {});
  const addresses = [{ type: 'InternalIP', address: '10.0.0.3' }];
  const status = { addresses, daemonEndpoints: { kubeletEndpoint: { Port: 10250 } } };
  await api.mergePatch('/api/v1/nodes/n3/status', { status });
  nodeFollower = await followAsNode(first);
  await eventually('the server advertises itself', () =>
    plane.client.raw('/api/v1/namespaces/default/endpoints/kubernetes'),
  );
  await eventually(
    'it has an address',
    async () => (await api.get('/api/v1/namespaces/default/endpoints/kubernetes')).body.subsets?.[0],
  );
});
afterEach(async () => {
  for (const part of running) await part.stop();
  await plane.stop();
  await rm(directory, { recursive: true });
});

/**
 * Sets up a server's files as `gantry server` or `gantry join --server` would, and starts the CA rotation
 * loop that its supervisor would run.
 */
async function addServer(number: number): Promise<MachineHome> {
  const place = join(directory, `s${number}`);
  const home = machineHome({ config: place, data: place, run: place });
  const server = { store: 'memory', port: 6443, names: [], hasJoined: number > 1 };
  const kubeconfigs = [join(place, 'user')];
  const machine = { cluster: 'test', name: `s${number}`, address: `10.0.0.${number}`, server, kubeconfigs };
  await createMachineHome(home);
  await writeJson(home.recordFile, machine);
  if (servers[0]) {
    const { keyPem, requestPem } = await createRequest(serverCaSpec(machine.name));
    const base = signingCaPath(servers[0].pki, {});
    const certPem = await issue(
      await parseRequest(Buffer.from(requestPem).toString('base64')),
      { certificate: `${base}.crt`, key: `${base}.key` },
      { usages: ['cert sign'], seconds: 0, nowMs: clock.now() },
    );
    await writeIdentity(home.pki, 'authority', { certPem, keyPem });
    await copyFile(join(servers[0].pki, 'ca.crt'), join(home.pki, 'ca.crt'));
  }
  await ensureOwnCertificates(home, machine);
  await mergeContext(join(place, 'user'), 'test', await loadClusterConfig([join(place, 'admin.kubeconfig')]));
  await publishMember(plane.client, machine, 'the store CA');
  const step = async (signal: AbortSignal): Promise<void> => {
    await followOnce({ home, reload: async () => {}, clock, logger }, machine, {
      client: plane.client,
      signal,
    });
  };
  running.push(new Loop({ name: 'server', step, intervalMs: 500, clock, logger }).start());
  servers.push(home);
  return home;
}

async function followAsNode(first: MachineHome): Promise<Loop> {
  nodePki = join(directory, 'n3');
  await mkdir(nodePki);
  const { client: wanted } = nodeCertificates('n3', '10.0.0.3');
  const authority = await readKeyPair(join(first.pki, 'ca'));
  await writeIdentity(
    nodePki,
    'client',
    await issueCertificate(authority, { ...wanted, usage: 'client', days: 1 }),
  );
  const caFile = join(nodePki, 'ca.crt');
  await writeFile(caFile, oldRoot);
  const client = plane.clientOfNode('n3');
  const credentials = await CredentialsWatch.open({ client, directory: nodePki, clock: systemClock, logger });
  const files = { certificate: join(nodePki, 'client.crt'), key: join(nodePki, 'client.key') };
  const follower = { node: 'n3', client, credentials, clock, logger };
  const loop = followCaRotation(follower, { caFile, certificates: [{ files, wanted }] });
  credentials.start();
  running.push(loop, credentials);
  return loop;
}

const context = (more: Partial<RotationContext> = {}): RotationContext => ({
  client: plane.client,
  clock,
  output,
  timeoutMs: 90_000,
  skip: [],
  ...more,
});
const bundles = () =>
  Promise.all([...servers.map(({ pki }) => pki), nodePki].map((pki) => read(pki, 'ca.crt')));
const userOf = (home: MachineHome) => loadClusterConfig([join(home.config, 'user')]);

async function certificates(): Promise<string[]> {
  const names = ['apiserver', 'apiserver-client', 'controllers', 'scheduler', 'admin'];
  const own = servers.flatMap(({ pki }) => names.map((name) => read(pki, `${name}.crt`)));
  const users = servers.map(async (home) => (await userOf(home)).clientCertificate ?? '');
  return Promise.all([...own, ...users, read(nodePki, 'client.crt')]);
}

async function expectMutualTrust(): Promise<void> {
  const [trusted, chains] = [await bundles(), await certificates()];
  expect(trusted.flatMap((bundle) => chains.filter((chain) => !isTrustedBy(chain, bundle)))).toEqual([]);
}

/**
 * Reruns the command, killing it after one write, then after two, and so on, until it succeeds. Returns the
 * number of kills.
 */
async function killedRepeatedly(command: (context: RotationContext) => Promise<number>): Promise<number> {
  for (let kills = 0; ; kills++) {
    let writes = 0;
    const patch: Client['patch'] = async (...call) => {
      const object = await plane.client.patch(...call);
      if (++writes > kills) throw new Error('killed');
      return object as never;
    };
    const client = new Proxy(plane.client, {
      get: (target, name: keyof Client) => (name === 'patch' ? patch : target[name]?.bind(target)),
    });
    const code = await command(context({ client })).catch((error: Error) => {
      if (error.message !== 'killed') throw error;
    });
    if (code === 0) return kills;
  }
}

it('replaces every certificate and then the CA, wherever the command is killed', async () => {
  nodeFollower.start();
  const before = await certificates();
  await createJoinToken(plane.client, { authority: oldRoot });
  await expect(finishCaRotation(context())).rejects.toThrow("run 'gantry certificate rotate-ca' first");
  expect(await killedRepeatedly((own) => rotateCa(own, {}))).toBeGreaterThan(1);
  await expectMutualTrust();
  expect((await bundles()).map((bundle) => certificatesIn(bundle).length)).toEqual([2, 2, 2]);
  await expect(finishCaRotation(context(), before[4])).rejects.toThrow('would lock you out');
  const { clientCertificate } = await userOf(servers[0]!);
  expect(await killedRepeatedly((own) => finishCaRotation(own, clientCertificate))).toBeGreaterThan(0);

  await expectMutualTrust();
  const [root = '', ...others] = await bundles();
  expect([certificatesIn(root).length, others, (await userOf(servers[1]!)).ca]).toEqual([
    1,
    [root, root],
    root,
  ]);
  expect(before.filter((chain) => isTrustedBy(chain, root))).toEqual([]);
  // The old CA still verifies the serving certificate, for programs that read ca.crt only at startup.
  expect(isTrustedBy(await read(servers[1]!.pki, 'apiserver.crt'), oldRoot)).toBe(true);
  expect(existsSync(join(servers[0]!.pki, 'ca.key'))).toBe(false);
  expect((await plane.client.list(Secret, { namespace: 'kube-system' })).items).toEqual([]);
  expect(await readCredentialsRecord(plane.client)).toEqual({});
  const published = () => plane.client.get(ConfigMap, { namespace: 'default', name: 'kube-root-ca.crt' });
  await eventually('namespaces have the new CA', async () => (await published()).data?.['ca.crt'] === root);
});

it('reports a node that does not complete a phase, and resumes once it does', async () => {
  const hasReported = async () => {
    const record = await readCredentialsRecord(plane.client);
    return [1, 2].every((server) => record[`ca-report.10.0.0.${server}`]?.includes('Trust'));
  };
  let isLate = false;
  let nowMs = 0;
  // Time advances only while the command sleeps, so it reads the reports again before it times out.
  const late: Clock = {
    ...clock,
    monotonicMs: () => nowMs,
    after: (delayMs, callback) =>
      clock.after(delayMs, () => {
        if (isLate) nowMs += 100_000;
        callback();
      }),
  };
  const failed = expect(rotateCa(context({ clock: late }), {})).rejects.toThrow(
    'node n3 (not ready) did not complete the rotation phase Trust',
  );
  await eventually('the servers trust both CAs', hasReported);
  isLate = true;
  await failed;
  await expectMutualTrust();
  nodeFollower.start();
  await rotateCa(context(), {});
  expect(
    isTrustedBy(await read(nodePki, 'client.crt'), certificatesIn(await read(nodePki, 'ca.crt'))[1]!),
  ).toBe(true);
});

it('excludes a skipped node, and restarts for a server that joined during the rotation', async () => {
  await expect(rotateCa(context({ skip: ['n9'] }), {})).rejects.toThrow('no machine with that name');
  const skipping = context({ skip: ['n3'] });
  await rotateCa(skipping, {});
  const third = await addServer(4);
  await rotateCa(skipping, {});
  await finishCaRotation(skipping);
  const root = await read(third.pki, 'ca.crt');
  expect(await bundles()).toEqual([root, root, root, oldRoot]);
  expect((await certificates()).filter((chain) => !isTrustedBy(chain, root))).toHaveLength(1);
  expect((await plane.client.get(Node, { name: 'n3' })).metadata.annotations).toBeUndefined();
});

it("renew-admin replaces only the certificate in admin.kubeconfig and the user's kubeconfig", async () => {
  const [before, { pki, config }] = [await certificates(), servers[0]!];
  await renewAdmin({ machine: servers[0], local: () => Promise.reject(new Error('not local')) }, output);
  const renewed = await read(pki, 'admin.crt');
  expect((await certificates()).filter((chain) => !before.includes(chain))).toEqual([renewed, renewed]);
  expect((await loadClusterConfig([join(config, 'admin.kubeconfig')])).clientCertificate).toBe(renewed);
  await expectMutualTrust();
});
