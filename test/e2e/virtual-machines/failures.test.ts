// @module-tag release
/** How tasks in virtual machines end, and what a guest cannot do to its node. */
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { afterEach, describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { readIfExists } from '../../../nodeagent/cgroup/cgroup-files.ts';
import { encryptedClass } from '../../kit/encrypted-class.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { nodeTraces } from '../node-traces.ts';
import { shell, untilStopped } from '../sandbox-steps.ts';
import { machineCluster, machinePrerequisites, memory } from './machine-cluster.ts';

const small = memory('64Mi');
const claim = {
  storageClassName: encryptedClass.metadata.name,
  accessModes: ['ReadWriteOnce'],
  resources: { requests: { storage: '16Mi' } },
};

describe('a task in a virtual machine', machinePrerequisites, () => {
  const { cluster, apply, output, expectContainers, inside, qemuOf, killAgent } =
    machineCluster('vm-failures');
  async function virtiofsdOf(task: string): Promise<number> {
    const own = readIfExists(`/proc/${await qemuOf(task)}/cgroup`);
    const isDaemon = (pid: string): boolean =>
      readIfExists(`/proc/${pid}/comm`) === 'virtiofsd\n' && readIfExists(`/proc/${pid}/cgroup`) === own;
    return Number(readdirSync('/proc').find((name) => /^\d+$/.test(name) && isDaemon(name)));
  }
  afterEach(async () => {
    await cluster.succeed('delete', 'pod', '--all');
    await eventuallyPasses(() => expect(nodeTraces(cluster, 'n1')).toEqual([]));
  });

  it('reports why each container ended, and kills only the one that exceeds its memory', async () => {
    const containers = [
      shell('exit', 'echo last words > /dev/termination-log; exit 3', small),
      shell('typo', '', { ...small, command: ['typo'] }),
      shell('memory', 'dd if=/dev/zero of=/dev/null bs=100M count=1', small),
      shell('other', untilStopped, small),
    ];
    await apply('Pod', 'ends', { spec: { restartPolicy: 'Never', containers } });
    await expectContainers('ends', [
      { state: { terminated: { exitCode: 3, message: 'last words\n' } } },
      { state: { terminated: { message: expect.stringContaining('typo') } } },
      { state: { terminated: { exitCode: 137, reason: 'OOMKilled' } } },
      { ready: true },
    ]);
  });

  it("reports a kill at the Pod's own memory limit, and that of a child process", async () => {
    // The block is larger than the whole guest, whose kernel must not refuse to reserve it.
    const allocate = 'dd if=/dev/zero of=/dev/null bs=900M count=1';
    const containers = [
      shell('main', `exec ${allocate}`),
      shell('parent', `${allocate}; exit 1`, memory('32Mi')),
    ];
    const resources = { limits: { cpu: '400', memory: '128Mi' }, requests: { cpu: '10m' } };
    await apply('Pod', 'shared', { spec: { restartPolicy: 'Never', resources, containers } });
    await expectContainers('shared', [
      { state: { terminated: { exitCode: 137, reason: 'OOMKilled' } } },
      { state: { terminated: { exitCode: 1, reason: 'Error' } } },
    ]);
    await eventuallyPasses(async () =>
      expect(await output('get', 'events')).toContain(
        'a process of container parent was killed for lack of memory',
      ),
    );
    const { status }: Task = JSON.parse(await output('get', 'task', 'shared', '-o', 'json'));
    expect(status.containerStatuses?.[1]?.peakMemory).toMatch(/^\d+Mi$/);
  });

  it('has init containers, a shared PID namespace, sysctls, an encrypted claim, an fsGroup and the time of its node', async () => {
    await apply('StorageClass', 'encrypted', encryptedClass);
    const volumeMounts = [{ name: 'data', mountPath: '/data' }];
    const securityContext = {
      runAsUser: 1000,
      runAsGroup: 1000,
      fsGroup: 2000,
      sysctls: [{ name: 'net.ipv4.ip_local_port_range', value: '40000 40100' }],
    };
    const spec = {
      securityContext,
      shareProcessNamespace: true,
      initContainers: [shell('first', 'mkdir /data/own && touch /data/own/file', { ...small, volumeMounts })],
      containers: [
        shell('a', untilStopped, { ...small, volumeMounts }),
        shell('b', `: neighbour; ${untilStopped}`, small),
      ],
      volumes: [{ name: 'data', ephemeral: { volumeClaimTemplate: { spec: claim } } }],
    };
    await apply('Pod', 'settings', { spec });
    await expectContainers('settings', [{ ready: true }, { ready: true }]);
    const script =
      'stat -c %u:%g /data/own/file; cat /proc/sys/net/ipv4/ip_local_port_range; ps | grep -c "[n]eighbour"';
    expect(await inside('settings/a', script)).toBe('1000:2000\n40000\t40100\n1');
    const beforeSeconds = Math.floor(Date.now() / 1000);
    const seconds = Number(await inside('settings/a', 'date +%s'));
    expect(seconds).toBeGreaterThanOrEqual(beforeSeconds - 1);
    expect(seconds).toBeLessThanOrEqual(Date.now() / 1000 + 1);
  });

  it('has a user above 65535, without a user namespace, and no network if it is offline', async () => {
    const volumeMounts = [{ name: 'data', mountPath: '/data' }];
    const script = 'touch /data/file; stat -c %u /data/file; ls /sys/class/net';
    const spec = {
      offline: true,
      restartPolicy: 'Never',
      securityContext: { runAsUser: 1_000_660_000 },
      containers: [shell('main', script, { ...small, volumeMounts })],
      volumes: [{ name: 'data', emptyDir: {} }],
    };
    await apply('Task', 'high', { spec }, 'gantry.dev/v1');
    await expectContainers('high', [{ state: { terminated: { exitCode: 0 } } }]);
    expect(await output('logs', 'high')).toBe('1000660000\nlo');
    await cluster.succeed('delete', 'task', 'high');
  });

  it('can use all of its memory limit, and is resized only within its machine', async () => {
    const resources = { requests: { memory: '64Mi' }, limits: { cpu: '800m', memory: '512Mi' } };
    await apply('Pod', 'full', { spec: { containers: [shell('main', untilStopped, { resources })] } });
    await expectContainers('full', [{ ready: true }]);
    const fill =
      'dd if=/dev/zero of=/tmp/cached bs=1M count=600 2>&1; dd if=/dev/zero of=/dev/null bs=490M count=1 2>&1';
    expect(await inside('full', fill)).toContain('1+0 records out');
    const resize = (limits: object) => {
      const patch = JSON.stringify({ spec: { containers: [{ name: 'main', resources: { limits } }] } });
      return cluster.kubectl('patch', 'pod', 'full', '--subresource=resize', '-p', patch);
    };
    expect((await resize({ memory: '1Gi' })).stderr).toContain('cannot change its memory');
    expect((await resize({ cpu: '900m' })).stderr).toBe('');
    await eventuallyPasses(async () =>
      expect(await inside('full', 'cat /sys/fs/cgroup/cpu.max')).toBe('90000 100000'),
    );
    await expectContainers('full', [{ ready: true, restartCount: 0 }]);
  });

  it('survives full memory volumes, reports its usage as a whole, and forgets ended containers', async () => {
    const volumeMounts = [
      { name: 'files', mountPath: '/files' },
      { name: 'shm', mountPath: '/dev/shm' },
    ];
    const volumes = [
      { name: 'files', emptyDir: { medium: 'Memory', sizeLimit: '300Mi' } },
      { name: 'shm', emptyDir: { medium: 'Memory', sizeLimit: '100Mi' } },
    ];
    const containers = [
      shell('first', untilStopped, small),
      shell('main', untilStopped, { ...memory('512Mi'), volumeMounts }),
    ];
    await apply('Pod', 'volumes', { spec: { containers, volumes } });
    await expectContainers('volumes', [{ ready: true }, { ready: true }]);
    const fill = 'for place in /files /dev/shm; do cat /dev/zero > $place/full; du -m $place/full; done';
    expect(await inside('volumes/main', fill)).toBe('300\t/files/full\n100\t/dev/shm/full');
    await eventuallyPasses(async () =>
      expect(await output('top', 'task', 'volumes')).toMatch(/Mi +([4-9]\d)% +\1%/),
    );
    await cluster.gantry(['exec', 'volumes', '-c', 'first', '--', 'kill', '1']);
    await expectContainers('volumes', [
      { ready: true, restartCount: 1 },
      { ready: true, restartCount: 0 },
    ]);
    const descriptors = `/proc/${await virtiofsdOf('volumes')}/fd`;
    const files = readdirSync(descriptors).map((name) =>
      tryOrUndefined(() => readlinkSync(`${descriptors}/${name}`)),
    );
    expect(files.filter((file) => file?.endsWith('(deleted)') && !file.includes('memfd'))).toEqual([]);
  });

  it('gets only its guest if it is privileged, and ends although that guest hangs', async () => {
    await cluster.succeed(
      'label',
      'namespace',
      'default',
      'pod-security.kubernetes.io/enforce=privileged',
      '--overwrite',
    );
    await apply('Secret', 'fixed', { stringData: { key: 'value' } });
    const fields = {
      ...small,
      securityContext: { privileged: true },
      volumeMounts: [{ name: 'fixed', mountPath: '/fixed' }],
    };
    const volumes = [{ name: 'fixed', secret: { secretName: 'fixed' } }];
    const containers = [shell('main', untilStopped, fields)];
    await apply('Pod', 'root', { spec: { terminationGracePeriodSeconds: 1, containers, volumes } });
    await expectContainers('root', [{ ready: true }]);
    const script = `mount -o remount,bind,rw /fixed; echo changed > /fixed/key; cat /fixed/key; echo
      ip link add tunnel type wireguard && echo module`;
    expect(await inside('root', script)).toBe('value\nmodule');
    const pid = await qemuOf('root');
    expect(readFileSync(`/proc/${pid}/mounts`, 'utf8')).toMatch(/ \/export\/root\/share tmpfs ro,/);
    process.kill(pid, 'SIGSTOP');
    await cluster.succeed('delete', 'pod', 'root', '--wait=false');
    await eventually('the machine has ended', () => !existsSync(`/proc/${pid}`), 120_000);
  });

  it('restarts if virtiofsd dies', async () => {
    await apply('Pod', 'files', { spec: { containers: [shell('main', untilStopped, small)] } });
    await expectContainers('files', [{ ready: true }]);
    process.kill(await virtiofsdOf('files'), 'SIGKILL');
    await expectContainers('files', [{ ready: true, restartCount: 1 }]);
  });

  it('starts although the agent is killed while the machine boots, and keeps an exit code from its absence', async () => {
    const containers = [shell('main', 'trap "exit 5" USR1; echo started; sleep 9999 & wait', small)];
    await apply('Pod', 'interrupted', { spec: { restartPolicy: 'Never', containers } });
    await eventually('QEMU runs', () => qemuOf('interrupted'));
    killAgent();
    await expectContainers('interrupted', [{ ready: true }]);
    await inside('interrupted', '(sleep 2; kill -USR1 1) >&- 2>&- &');
    killAgent();
    await expectContainers('interrupted', [{ state: { terminated: { exitCode: 5 } } }]);
    expect(await output('logs', 'interrupted')).toBe('started');
    expect((await cluster.json<Task>('get', 'task', 'interrupted')).status.phase).toBe('Failed');
  });
});
