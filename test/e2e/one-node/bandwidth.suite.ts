/** Tests the limits on a task's network and disk bandwidth. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { namespacePath } from '../../../cluster/local/network.ts';
import { eventually } from '../../kit/eventually.ts';
import type { LocalCluster } from '../local-cluster.ts';

const limits = { 'gantry.dev/network-bandwidth': '16M', 'gantry.dev/disk-bandwidth': '4M' };

function task(name: string, command: string, resources: object = {}): string {
  return JSON.stringify({
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    metadata: { name },
    spec: {
      hostNetwork: false,
      terminationGracePeriodSeconds: 0,
      containers: [{ name: 'main', image: 'busybox', command: ['sh', '-c', command], resources }],
    },
  });
}

export function bandwidthSuite(cluster: LocalCluster): void {
  const seconds = (log: string): number => {
    const [, minutes, rest] = /real\t(\d+)m ([\d.]+)s/.exec(log) ?? [];
    return Number(minutes) * 60 + Number(rest);
  };
  const running = (name: string): Promise<Task> =>
    eventually(`${name} runs`, async () => {
      const found = await cluster.json<Task>('get', 'task', name);
      return found.status.phase === 'Running' && found;
    });
  /** Lists the node's network devices that exist only to enforce bandwidth limits. */
  const limiters = async (): Promise<string[]> => {
    const namespace = namespacePath(cluster.record.nodes[0]?.networkNamespace ?? '');
    const { stdout } = await execa('nsenter', [`--net=${namespace}`, 'ip', '-json', 'link']);
    return (JSON.parse(stdout) as { ifname: string }[])
      .map(({ ifname }) => ifname)
      .filter((name) => name.startsWith('bwp'));
  };

  it('stays below the limit between two tasks', async () => {
    await cluster.gantry(['apply', '-f', '-'], {
      input: task(
        'mirror',
        'mkdir /www && cd /www && head -c 6000000 /dev/zero > data && touch ready && httpd -f -p 80',
      ),
    });
    const url = `http://${(await running('mirror')).status.addresses?.[0]}`;
    const read = `until wget -q -O /dev/null ${url}/ready; do sleep 0.2; done
      time wget -q -O /dev/null ${url}/data; sleep 1000`;
    await cluster.gantry(['apply', '-f', '-'], { input: task('reader', read, { limits }) });
    const log = await eventually('all is read', async () => {
      const { stdout } = await cluster.gantry(['logs', 'reader']);
      return stdout.includes('real') && stdout;
    });
    // Transferring 6 MB at 2 MB/s takes 3 seconds.
    expect(seconds(log)).toBeGreaterThan(2.5);
    expect(await limiters()).toHaveLength(1);
  });

  it("appears in the node's allocated resources", async () => {
    const { stdout } = await cluster.succeed('describe', 'node', 'n1');
    expect(stdout).toMatch(/gantry\.dev\/network-bandwidth +16M \(0%\) +16M \(0%\)/);
    expect(stdout).toMatch(/gantry\.dev\/disk-bandwidth +4M \(0%\) +4M \(0%\)/);
  });

  it("is limited for disk writes by the container's cgroup", async () => {
    const { status } = await running('reader');
    const lines = readFileSync(`/proc/${status.containerStatuses?.[0]?.pid}/cgroup`, 'utf8').split('\n');
    const v1 = lines.map((line) => line.split(':')).find(([, name]) => name === 'blkio');
    const file = v1
      ? join('/sys/fs/cgroup/blkio', v1[2] ?? '', 'blkio.throttle.write_bps_device')
      : join('/sys/fs/cgroup', lines[0]?.split('::')[1] ?? '', 'io.max');
    expect(readFileSync(file, 'utf8')).toContain('4000000');
    const write = 'time dd if=/dev/zero of=/tmp/file bs=1M count=12 conv=fsync';
    const { stdout, stderr } = await cluster.succeed('exec', 'reader', '--', 'sh', '-c', write);
    expect(seconds(stdout + stderr)).toBeGreaterThan(2);
  });

  it('is measured and shown by top', async () => {
    await eventually('what was written shows', async () => {
      const { stdout } = await cluster.succeed('top', 'tasks');
      return (
        /^NAME.* NETWORK\(bits\/s\) +DISK\(bytes\/s\)\n/.test(stdout) &&
        /\nreader .* [\d.]+[kM]?$/.test(stdout)
      );
    });
  });

  it('can be changed while the task runs', async () => {
    const more = { limits: { ...limits, 'gantry.dev/network-bandwidth': '80M' } };
    const containers = [{ name: 'main', resources: { ...more, requests: more.limits } }];
    const patch = JSON.stringify({ spec: { containers } });
    await cluster.succeed('patch', 'task', 'reader', '--subresource', 'resize', '-p', patch);
    const namespace = namespacePath(cluster.record.nodes[0]?.networkNamespace ?? '');
    await eventually('the kernel has the new rate', async () => {
      const { stdout } = await execa('nsenter', [`--net=${namespace}`, 'tc', 'qdisc', 'show']);
      return stdout.match(/rate 80Mbit/g)?.length === 2;
    });
  });

  it('leaves no devices on the node when the task is deleted', async () => {
    await cluster.succeed('delete', 'task', 'reader', 'mirror', '--timeout=180s');
    await eventually('no device is left', async () => (await limiters()).length === 0);
  });

  it('keeps a task pending if no node has enough, and why explains it', async () => {
    const resources = { requests: { 'gantry.dev/network-bandwidth': '40G' } };
    await cluster.gantry(['apply', '-f', '-'], { input: task('flood', 'true', resources) });
    await eventually('gantry why reports the bandwidth request', async () => {
      const { stdout } = await cluster.gantry(['why', 'task/flood']);
      return stdout.includes('network-bandwidth') && stdout.includes('40G');
    });
  });
}
