/** The behavior of Compose services at run time, compared with what Docker does. */
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import { manifestText } from '../../../operations/compose/manifests.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, root } from '../../kit/prerequisites.ts';
import { converted } from '../../operations/compose/conversion.ts';
import { directoryWith } from '../../operations/compose/projects.ts';
import { commandInProcess } from '../command-in-process.ts';
import type { LocalCluster } from '../local-cluster.ts';

export function composeRuntimeSuite(cluster: LocalCluster): void {
  describe('a Compose project', needs(root), () => {
    const gantry = (args: string[], variables = {}) =>
      commandInProcess(args, { env: { ...cluster.environment, ...variables }, timeoutMs: 240_000 });
    const apply = (path: string, variables = {}) =>
      gantry(['apply', '-f', path, '--wait', '--timeout=120s'], variables);
    const shop = join(import.meta.dirname, 'compose-runtime');
    const shell = (job: string, script: string) =>
      gantry(['exec', `job/${job}`, '-c', job, '--', 'sh', '-c', script]);
    const output = async (job: string, script: string): Promise<string> => {
      const { stdout, stderr } = await shell(job, script);
      return stdout || stderr;
    };
    const service = (name: string, keys: string): string =>
      directoryWith({
        'compose.yaml': `name: ${name}\nservices: {${name}: {image: busybox, pull_policy: never, stop_grace_period: 0s, ${keys}}}`,
      });

    beforeAll(async () => {
      const applied = await apply(shop, { VERSION: '1' });
      expect(applied, applied.stderr).toMatchObject({ exitCode: 0 });
    });

    it('runs a service that exits once, and replaces a changed one that still runs', async () => {
      await eventually(
        'the seed has run',
        async () => (await cluster.json<Job>('get', 'job/seed')).status.phase === 'Complete',
      );
      expect(await apply(shop, { VERSION: '2' })).toMatchObject({ exitCode: 0 });
      expect(await output('worker', 'echo $VERSION $(cat /db/rows)')).toBe('2 row');
    });

    it('restarts a failing service as often as its rule says, and then reports it', async () => {
      const { stderr } = await apply(
        service(
          'failing',
          'restart: "on-failure:1", command: "sh -c \'echo oops; exit 3\'", healthcheck: {test: "false"}',
        ),
      );
      expect(stderr).toMatch(/exited with code 3, and its restart rule does not restart it.*oops/s);
      const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks', '-l', 'gantry.dev/job=failing');
      expect(items.map(({ status }) => status.containerStatuses?.[0]?.restartCount)).toEqual([1]);
    });

    it("gives a container its ulimits, groups and Docker's capabilities, and lets it edit /etc/hosts", async () => {
      const script =
        'chroot / true && echo >> /etc/hosts && echo $(ulimit -Sn; ulimit -Hn; ulimit -f; id -G)';
      expect(await output('worker', script)).toBe('100 200 unlimited 0 77');
      expect(await output('worker', 'grep /scratch /proc/mounts')).toContain('noexec');
      expect(await output('worker', 'grep machine /etc/hosts')).toContain(
        `${cluster.record.bridge?.address}\t`,
      );
    });

    it('runs a service in the network of another once that is healthy, and one without a network', async () => {
      await eventually('the client has reached the tunnel', async () =>
        (await gantry(['logs', 'job/tunnel', '-c', 'client'])).stdout.includes('tunnel-0-0'),
      );
      expect(await output('sandbox', 'tail -n +3 /proc/net/dev | cut -d: -f1 | xargs')).toBe('lo');
    });

    it("resolves Docker's container names, and isolates networks", async () => {
      const fetch = (from: string, host: string) =>
        output(from, `timeout 2 wget -qO- http://${host}:8000/hostname || echo failed`);
      for (const host of ['shop-tunnel-1', 'tunnel.shop_default', 'shop-tunnel-1.shop_default'])
        expect(await fetch('worker', host)).toBe('tunnel-0-0');
      await eventually('members connect', async () => (await fetch('tunnel', 'db')) === 'db-0-0');
      await eventually(
        'a service with its own DNS server finds others',
        async () => (await fetch('db', 'tunnel')) === 'tunnel-0-0',
      );
      expect(await fetch('worker', 'db')).toBe('failed');
    });

    // Public cases 74 and 78
    it("waits for a job that its TTL deletes, and gives a claim the placeholders' directories", async () => {
      const { conversion } = await converted(
        {
          'compose.yaml': `name: photos
services: {photos: {image: busybox, pull_policy: never, stop_grace_period: 0s, command: sleep 9999, user: "1000", read_only: true, volumes: ["./photos:/s"]}}`,
          'photos/public/uploads/.gitkeep': '',
        },
        { keptClaims: new Set(['photos']) },
      );
      const run = (command: string): string => `apiVersion: batch/v1
kind: Job
metadata: {name: expires-${command}}
spec: {backoffLimit: 0, ttlSecondsAfterFinished: 0, template: {spec: {restartPolicy: Never,
  containers: [{name: main, image: busybox, imagePullPolicy: Never, command: ["${command}"]}]}}}`;
      const all = [manifestText(conversion), run('true'), run('false')].join('\n---\n');
      const { stdout, stderr } = await apply(directoryWith({ 'all.yaml': all }));
      expect(stdout).toMatch(/expires-true: (completed|1 of 1 pods completed)/);
      expect(stderr).toContain('expires-false: failed');
      const script = 'touch /s/photo && mv /s/photo /s/public/uploads && ls /s/public/uploads';
      expect(await output('photos', script)).toBe('photo');
    });

    it('opens a device with the given permissions, and sets a sysctl', async () => {
      const keys = 'command: sleep 9999, devices: ["/dev/fuse:/dev/own:r"], sysctls: [net.ipv4.ip_forward=1]';
      expect(await apply(service('device', keys))).toMatchObject({ exitCode: 0 });
      const script = 'true < /dev/own && ! (true > /dev/own) && cat /proc/sys/net/ipv4/ip_forward';
      expect(await output('device', script)).toBe('1');
    });
  });
}
