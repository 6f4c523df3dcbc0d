/**
 * Measures the start time and the memory of tasks in emulated virtual machines, beside bare QEMU with the same kernel and
 * size, and beside the same tasks under runc. The contenders alternate. PostgreSQL starts on a claim that has its data.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { Task } from '../../api/kinds/resources.ts';
import { emulatedVmHandler } from '../../api/kinds/tasks/virtual-machine.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';
import { sumBy } from '../../lib/sum.ts';
import { readIfExists } from '../../nodeagent/cgroup/cgroup-files.ts';
import { linkGuestSystem } from '../../nodeagent/runtime/oci/runtimes/vm/guest-system.ts';
import { findInstallation, unpackedKernel } from '../../nodeagent/runtime/oci/runtimes/vm/installation.ts';
import { machineFlags } from '../../nodeagent/runtime/oci/runtimes/vm/qemu-flags.ts';
import { imageArchive } from '../../test/kit/world/images.ts';
import { gantry, type LocalCluster, onLocalCluster } from '../kit/local-cluster.ts';
import { proportionalBytes } from '../kit/process-usage.ts';
import { percentile, type Table } from '../kit/table.ts';

const rounds = 3;
const memoryBytes = 512 * 2 ** 20;
/** A guest returns its free memory to the node after two seconds. */
const settleMs = 4000;
const polling = { clock: systemClock, intervalMs: 20, timeoutMs: 120_000 };

interface Sample {
  seconds: number;
  bytes: number;
}

const busybox = { image: 'busybox', command: ['sh', '-c', 'echo ready to accept; exec sleep 999'] };
const postgres = {
  image: 'postgres',
  env: [{ name: 'POSTGRES_PASSWORD', value: 'secret' }],
  volumeMounts: [{ name: 'data', mountPath: '/var/lib/postgresql/data' }],
};
const objects = [
  {
    apiVersion: 'node.k8s.io/v1',
    kind: 'RuntimeClass',
    metadata: { name: 'vm' },
    handler: emulatedVmHandler,
  },
  {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'data' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '400Mi' } } },
  },
];

export function run(): Promise<Table> {
  return onLocalCluster(
    async (cluster) => {
      const { env, home } = cluster;
      await execa(gantry, ['image', 'load', await imageArchive('postgres')], { env });
      const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects });
      await execa(gantry, ['apply', '-f', '-'], { env, input });
      const { qemu, kernel } = await findInstallation({ name: emulatedVmHandler, path: unpackedKernel });
      const target = join(home.directory, 'bare');
      await linkGuestSystem(kernel, { template: `${target}-template`, target });
      const contenders: Record<string, () => Promise<Sample>> = {
        'PostgreSQL under runc': () => startTask(cluster, postgres),
        'PostgreSQL in a machine': () => startTask(cluster, postgres, 'vm'),
        'a shell under runc': () => startTask(cluster, busybox),
        'a shell in a machine': () => startTask(cluster, busybox, 'vm'),
        'a shell in bare QEMU': () => startBare(qemu, join(target, 'boot')),
      };
      // The first round initializes the database, and assembles the guests' system.
      const samples: Sample[][] = [];
      for (let round = 0; round <= rounds; round++) {
        samples[round] = [];
        for (const measure of Object.values(contenders)) samples[round]!.push(await measure());
      }
      const median = (index: number, field: keyof Sample): number =>
        percentile(
          samples.slice(1).map((round) => round[index]![field]),
          0.5,
        );
      return {
        title: `Until the program reports that it is ready, with emulation (medians of ${rounds})`,
        columns: ['', 'seconds', 'PSS, MiB'],
        rows: Object.keys(contenders).map((name, index) => [
          name,
          median(index, 'seconds'),
          median(index, 'bytes') / 2 ** 20,
        ]),
      };
    },
    ['--nodes', '1', '--agent-flag', `runtime-handlers=${emulatedVmHandler}`],
  );
}

async function startTask(
  { client, env, home }: LocalCluster,
  fields: object,
  runtimeClassName?: string,
): Promise<Sample> {
  const main = {
    name: 'main',
    imagePullPolicy: 'Never' as const,
    resources: { limits: { memory: `${memoryBytes}` } },
    ...fields,
  };
  const spec = {
    ...(runtimeClassName && { runtimeClassName }),
    hostNetwork: false,
    terminationGracePeriodSeconds: fields === postgres ? 30 : 0,
    containers: [main],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
  };
  const beganMs = performance.now();
  const { metadata } = await client.create(Task, {
    metadata: { namespace: 'default', generateName: 'start-' },
    spec,
  });
  const { uid = '', name } = metadata;
  const log = join(home.directory, 'nodes/n1/logs', uid, 'main/0.log');
  const isReady = (): boolean => readIfExists(log).includes('ready to accept');
  if (!(await poll(isReady, polling))) throw new Error(`task ${name} did not start`);
  const seconds = (performance.now() - beganMs) / 1000;
  await sleep(systemClock, settleMs);
  // conmon and the relay are outside the task's cgroup, but have the task's ID in their arguments.
  const belongs = (pid: string): boolean =>
    ['cgroup', 'cmdline'].some((file) => readIfExists(`/proc/${pid}/${file}`).includes(uid));
  const pids = readdirSync('/proc').filter((pid) => /^\d+$/.test(pid) && belongs(pid));
  const bytes = sumBy(pids, (pid) => proportionalBytes(Number(pid)));
  await execa(gantry, ['delete', 'task', name], { env });
  return { seconds, bytes };
}

/** The guest has no devices, and runs its shell from the initramfs. */
async function startBare(qemu: string, boot: string): Promise<Sample> {
  const flags = machineFlags({ cpus: 1, memoryBytes }, { hasKvm: false, boot });
  flags.push(`${flags.pop()} rdinit=/bin/busybox -- sh -c "echo ready; read line"`);
  const beganMs = performance.now();
  const machine = execa(qemu, flags, { reject: false, buffer: false, timeout: 120_000 });
  let output = '';
  machine.stdout.on('data', (chunk: Buffer) => {
    output += chunk;
  });
  if (!(await poll(() => /^ready/m.test(output), polling)))
    throw new Error(`bare QEMU did not boot: ${output}`);
  const seconds = (performance.now() - beganMs) / 1000;
  await sleep(systemClock, settleMs);
  const bytes = proportionalBytes(machine.pid!);
  machine.kill('SIGKILL');
  await machine;
  return { seconds, bytes };
}
