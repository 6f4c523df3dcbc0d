/** Compares a workflow's fan-out with a plain indexed Job of the same size, on simulated nodes. */
import { ConfigMap, Job, type Resource, Task, Workflow } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { clusterCpuSeconds, type LocalCluster, onLocalCluster } from '../kit/local-cluster.ts';
import type { Table } from '../kit/table.ts';

const namespace = 'default';
const key = { namespace, name: 'bench' };

/** Runs the benchmark. Arguments: `[items]`. */
export async function run([items = '10000']: string[]): Promise<Table[]> {
  const count = Number(items);
  // Each run has a new cluster, so that neither pays for the other's tasks.
  const flags = ['--nodes', '0', '--sim', '100'];
  const plain = await onLocalCluster((cluster) => indexedJob(cluster, count), flags);
  const fanned = await onLocalCluster((cluster) => fanOut(cluster, count), flags);
  const row = (name: string, { seconds, cpuSeconds, largestBytes }: Measured) => [
    name,
    seconds,
    count / seconds,
    plain.seconds / seconds,
    cpuSeconds,
    largestBytes / 1024,
  ];
  return [
    {
      title: `${count} tasks on 100 simulated nodes, from submission to completion`,
      columns: ['', 'seconds', 'tasks/s', 'ratio', 'CPU seconds', 'largest object, KiB'],
      rows: [row('indexed Job', plain), row('fan-out', fanned)],
      notes: [
        'The fan-out includes the step that produces the list, one variable and one output for each item, and the gathering.',
        'A stored object may have 1,536 KiB.',
      ],
    },
  ];
}

interface Measured {
  seconds: number;
  /** The CPU time of all components, which other work on the machine distorts less than `seconds`. */
  cpuSeconds: number;
  largestBytes: number;
}

function jobSpec(output?: string) {
  const annotations = output === undefined ? {} : { 'output.simulated.gantry.dev/out': output };
  const containers = [{ name: 'main', command: ['sleep', '0'] }];
  return {
    completionMode: 'Indexed' as const,
    template: { metadata: { annotations }, spec: { containers } },
  };
}

function indexedJob(cluster: LocalCluster, completions: number): Promise<Measured> {
  return measure(cluster, Job, () =>
    cluster.client.create(Job, { metadata: key, spec: { ...jobSpec(), completions } }),
  );
}

async function fanOut(cluster: LocalCluster, count: number): Promise<Measured> {
  const { client } = cluster;
  const parts = JSON.stringify(Array.from({ length: count }, (_, index) => `part-${index}`));
  const steps = [
    { name: 'split', outputs: [{ name: 'out', type: 'list' as const }], job: jobSpec(parts) },
    {
      name: 'work',
      after: ['split'],
      forEach: 'steps.split.outputs.out',
      env: { PART: 'item' },
      outputs: [{ name: 'out' }],
      job: jobSpec('$(PART)'),
    },
  ];
  const outputs = { inOrder: 'steps.work.outputs.out == steps.split.outputs.out' };
  const create = () => client.create(Workflow, { metadata: key, spec: { steps, outputs } });
  const measured = await measure(cluster, Workflow, create);
  const { status } = await client.get(Workflow, key);
  if (status.outputs?.['inOrder'] !== true) throw new Error('the gathered outputs differ from the items');
  return measured;
}

async function measure(
  { client, home }: LocalCluster,
  resource: Resource<KubeObject & { status: { phase?: string } }>,
  create: () => Promise<unknown>,
): Promise<Measured> {
  const [startMs, startCpuSeconds] = [performance.now(), clusterCpuSeconds(home)];
  await create();
  for (;;) {
    const { status } = await client.get(resource, key);
    if (status.phase === 'Complete') break;
    if (status.phase === 'Failed') throw new Error(`the run failed: ${JSON.stringify(status)}`);
    await sleep(systemClock, 200);
  }
  const seconds = (performance.now() - startMs) / 1000;
  const cpuSeconds = clusterCpuSeconds(home) - startCpuSeconds;
  let largestBytes = 0;
  for (const kind of [Workflow, Job, Task, ConfigMap] as Resource<KubeObject>[])
    for (const object of (await client.list(kind, { namespace })).items)
      largestBytes = Math.max(largestBytes, JSON.stringify(object).length);
  return { seconds, cpuSeconds, largestBytes };
}
