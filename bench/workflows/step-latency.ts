/**
 * The time from the end of one workflow step to the start of the next, on real nodes. The floor is the start of
 * a bare task with the same program, in the same run. The programs themselves report the times.
 */
import { Task, Workflow } from '../../api/kinds/resources.ts';
import type { HttpClient } from '../../client/http-client.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { onLocalCluster } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';

const namespace = 'default';
const containers = [{ name: 'main', command: ['date', '+%s%3N'] }];
const stepsPerRound = 10;

/** Runs the benchmark. Arguments: `[rounds]`. */
export function run([rounds = '4']: string[]): Promise<Table> {
  return onLocalCluster(async ({ client }) => {
    await stepGaps(client, 'warm-up');
    const gaps: number[] = [];
    const starts: number[] = [];
    for (let round = 0; round < Number(rounds); round++) {
      gaps.push(...(await stepGaps(client, `round-${round}`)));
      for (let index = 0; index < stepsPerRound; index++)
        starts.push(await taskStart(client, `bare-${round}-${index}`));
    }
    const row = (name: string, samples: number[]) => [
      name,
      percentile(samples, 0.5),
      percentile(samples, 0.9),
      percentile(samples, 0.5) / percentile(starts, 0.5),
    ];
    return {
      title: `Latency in ms (${gaps.length} samples each, three nodes, no image)`,
      columns: ['', 'p50', 'p90', 'ratio'],
      rows: [
        row("from a step's program to the next one's", gaps),
        row('from creating a task to its program', starts),
      ],
    };
  });
}

async function stepGaps(client: HttpClient, name: string): Promise<number[]> {
  const steps = Array.from({ length: stepsPerRound + 1 }, (_, index) => ({
    name: `s${index}`,
    after: index === 0 ? [] : [`s${index - 1}`],
    job: { template: { spec: { containers } } },
  }));
  await client.create(Workflow, { metadata: { namespace, name }, spec: { steps } });
  await untilPhase(() => client.get(Workflow, { namespace, name }), 'Complete');
  const times: number[] = [];
  for (const step of steps) times.push(await printedTime(client, `${name}-${step.name}-0-0`));
  return times.slice(1).map((time, index) => time - times[index]!);
}

async function taskStart(client: HttpClient, name: string): Promise<number> {
  const createdMs = Date.now();
  await client.create(Task, { metadata: { namespace, name }, spec: { containers, restartPolicy: 'Never' } });
  await untilPhase(() => client.get(Task, { namespace, name }), 'Succeeded');
  return (await printedTime(client, name)) - createdMs;
}

async function untilPhase(
  read: () => Promise<{ status: { phase?: string } }>,
  wanted: string,
): Promise<void> {
  for (;;) {
    await sleep(systemClock, 300);
    const { status } = await read();
    if (status.phase === wanted) return;
    if (status.phase === 'Failed') throw new Error(`a program failed: ${JSON.stringify(status)}`);
  }
}

async function printedTime(client: HttpClient, task: string): Promise<number> {
  let text = '';
  for await (const chunk of client.stream(`/apis/gantry.dev/v1/namespaces/${namespace}/tasks/${task}/log`))
    text += chunk;
  return Number(text);
}
