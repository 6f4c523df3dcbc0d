// @module-tag ci
/**
 * Tests DNS on a machine whose resolv.conf points to systemd-resolved at 127.0.0.53, simulated in a mount
 * namespace.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { afterAll, expect, it } from 'vitest';

const directory = mkdtempSync(join(tmpdir(), 'gantry-resolv-'));
afterAll(() => rmSync(directory, { recursive: true }));

it.each([
  { hostNetwork: false, nameserver: '192.0.2.53' },
  { hostNetwork: true, nameserver: '127.0.0.53' },
])('a task with hostNetwork: $hostNetwork uses $nameserver with dnsPolicy Default', async (each) => {
  const { hostNetwork, nameserver } = each;
  const place = join(directory, `${hostNetwork}`);
  mkdirSync(join(place, 'run/systemd/resolve'), { recursive: true });
  writeFileSync(join(place, 'stub'), 'nameserver 127.0.0.53\n');
  writeFileSync(join(place, 'run/systemd/resolve/resolv.conf'), 'nameserver 192.0.2.53\n');
  const code = `
    import { namesHook } from ${JSON.stringify(resolve('nodeagent/hooks/names.ts'))};
    import { record, task } from ${JSON.stringify(resolve('test/kit/nodeagent-objects.ts'))};
    const node = { cgroups: {}, volumeDirectory: ${JSON.stringify(place)}, address: '192.0.2.1' };
    const of = record(task({ spec: { hostNetwork: ${hostNetwork}, dnsPolicy: 'Default' } }));
    const spec = {};
    await namesHook({ node, record: of, container: of.task.spec.containers[0], spec, cid: 'c' });
    process.stdout.write(spec.mounts.find(({ destination }) => destination === '/etc/resolv.conf').source);`;
  const script = 'mount --bind "$0/stub" /etc/resolv.conf && mount --bind "$0/run" /run && exec "$@"';
  const node = [process.execPath, '--input-type=module', '-e', code];
  const { stdout: file } = await execa('unshare', ['--mount', 'sh', '-c', script, place, ...node]);
  const { stdout } = await execa('cat', [file]);
  expect(stdout).toBe(`nameserver ${nameserver}`);
});
