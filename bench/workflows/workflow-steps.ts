/** The cost of a workflow step at different workflow sizes, on simulated nodes. */
import { Workflow } from '../../api/kinds/resources.ts';
import { isWorkflowFinished } from '../../api/kinds/workflows/workflow-state.ts';
import { clusterCpuSeconds, type LocalCluster, onLocalCluster } from '../kit/local-cluster.ts';
import type { Table } from '../kit/table.ts';

const namespace = 'default';
const width = 10;
const job = { template: { spec: { containers: [{ name: 'main', command: ['sleep', '0'] }] } } };

/** Runs the benchmark. Arguments: the numbers of steps. */
export function run(sizes: string[]): Promise<Table> {
  const counts = sizes.length > 0 ? sizes.map(Number) : [500, 5000];
  return onLocalCluster(
    async (cluster) => {
      await measure(cluster, 'warm-up', 500);
      const results = [];
      for (const [index, count] of counts.entries())
        results.push(await measure(cluster, `run-${index}`, count));
      const baseMs = results[0]!.cpuMsPerStep;
      return {
        title: `A workflow of ${width} parallel chains of steps, on 10 simulated nodes`,
        columns: ['steps', 'seconds', 'CPU ms per step', 'ratio', 'status writes', 'object, KiB'],
        rows: results.map(({ count, seconds, cpuMsPerStep, writes, bytes }) => [
          `${count}`,
          seconds,
          cpuMsPerStep,
          cpuMsPerStep / baseMs,
          writes,
          bytes / 1024,
        ]),
        notes: ['CPU time is that of all components, and includes the job and the task of each step.'],
      };
    },
    ['--nodes', '0', '--sim', '10'],
  );
}

async function measure({ client, home }: LocalCluster, name: string, count: number) {
  const cpuMs = (): number => clusterCpuSeconds(home) * 1000;
  const steps = Array.from({ length: count }, (_, index) => ({
    name: `step-${index}`,
    after: index < width ? [] : [`step-${index - width}`],
    jobTemplate: 'work',
  }));
  const [startMs, startCpuMs] = [performance.now(), cpuMs()];
  const spec = { jobTemplates: [{ name: 'work', job }], steps };
  let workflow = await client.create(Workflow, { metadata: { namespace, name }, spec });
  let writes = 0;
  while (!isWorkflowFinished(workflow)) {
    const { resourceVersion } = workflow.metadata;
    for await (const event of client.watch(Workflow, { namespace, resourceVersion })) {
      if (event.type === 'BOOKMARK') continue;
      workflow = event.object;
      writes++;
      if (isWorkflowFinished(workflow)) break;
    }
  }
  if (workflow.status.phase !== 'Complete')
    throw new Error(`the run failed: ${JSON.stringify(workflow.status.conditions)}`);
  const seconds = (performance.now() - startMs) / 1000;
  return {
    count,
    seconds,
    cpuMsPerStep: (cpuMs() - startCpuMs) / count,
    writes,
    bytes: JSON.stringify(workflow).length,
  };
}
