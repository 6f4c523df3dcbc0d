/** Finds the task that has taken the place of a task's predecessor, which explains why the task now waits for a node. */
import { Event, Task } from '../../../api/kinds/resources.ts';
import { Remedies, workloadOf } from '../causes/remedies.ts';
import { idOf, referenceTo } from '../diagnosis.ts';
import type { Investigation } from '../investigation.ts';
import type { Difference, Failure } from '../methods/method.ts';
import { createdMs, type Inquiry, promptMs } from './onset.ts';

export async function readPreemptions({ task }: Failure, { scope }: Investigation): Promise<Event[]> {
  if (task?.spec.job === undefined || task.spec.nodeName !== undefined) return [];
  const query = { namespace: task.metadata.namespace, fieldSelector: 'reason=Preempted' };
  return (await scope.client.list(Event, query)).items;
}

/** Pure. */
export function preemptionDifferences(
  events: readonly Event[],
  { failure: { task }, graph }: Inquiry,
): Difference[] {
  if (!task) return [];
  const stem = (name = ''): string => name.replace(/-\d+-\d+$/, '');
  const waitMs = (task.spec.terminationGracePeriodSeconds ?? 0) * 1000 + promptMs;
  const { message, involvedObject } =
    events.find(
      (each) =>
        stem(each.involvedObject.name) === stem(task.metadata.name) &&
        Math.abs(createdMs(task) - createdMs(each)) <= waitMs,
    ) ?? {};
  const [, namespace, name] = / by ([^/\s]+)\/(\S+) on node /.exec(message ?? '') ?? [];
  if (!name) return [];
  const winner = namespace === task.metadata.namespace ? graph.get(Task, task, name) : undefined;
  const workload = winner && workloadOf(winner, graph);
  const by = workload ? referenceTo(idOf(workload)) : `task ${name} in namespace ${namespace}`;
  return [
    {
      tie: 'Named',
      origin: idOf(workload ?? workloadOf(task, graph)),
      fact: `this began when ${by}, which has a higher priority, preempted task ${involvedObject?.name}`,
      inspect: workload && new Remedies(workload, graph).describe(),
    },
  ];
}
