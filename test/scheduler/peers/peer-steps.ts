/**
 * Runs another scheduler's test case as a transcript of events and expected results. Replaying it fills in
 * Gantry's results.
 */
import { SchedulerCore } from '../../../scheduler/scheduler-core.ts';
import {
  nameOf,
  nodeOf,
  objectsOf,
  type PeerCluster,
  type PeerNode,
  type PeerTask,
  taskOf,
} from './peer-objects.ts';

export type Step =
  /** Adds or updates a task. A task with a node is running on that node. */
  | { add: PeerTask }
  | { remove: string }
  /** Adds or updates a node. */
  | { node: PeerNode }
  | { seconds: number }
  /** Marks dequeued tasks as rejected by the filter `by`, which defaults to NodeResourcesFit. */
  | { refuse: string[]; by?: string }
  /** Requeues tasks whose scheduling attempt failed. */
  | { retry: string[] }
  /** Result: the tasks dequeued, in order. */
  | { handedOut: string[] }
  /** Result: the part of the queue that holds each task. */
  | { places: Record<string, string> }
  /** Result: the number of scheduling attempts of each task. */
  | { attempts: Record<string, number> }
  /** Result: the victims that the next decisions preempt, by node. */
  | { displaced: Record<string, string[]> };

/** Creates a scheduler core that has observed all objects of the case. */
export function coreOf(cluster: PeerCluster, monotonicMs = () => 0): SchedulerCore {
  const core = new SchedulerCore({ clock: { monotonicMs } });
  for (const object of objectsOf(cluster)) core.set(object);
  return core;
}

export function replaySteps(cluster: PeerCluster, steps: readonly Step[]): Step[] {
  let nowMs = 0;
  const core = coreOf(cluster, () => nowMs);
  return steps.map((step) => {
    if ('seconds' in step) nowMs += step.seconds * 1000;
    core.queue.flush();
    return answerTo(step, core);
  });
}

function answerTo(step: Step, core: SchedulerCore): Step {
  const { queue } = core;
  const find = (name: string) => queue.find(`default/${name}`, `uid-of-default/${name}`);
  if ('handedOut' in step)
    return { handedOut: queue.take(step.handedOut.length || 1).map(({ task }) => nameOf(task)) };
  if ('places' in step) return { places: ofEach(step.places, (name) => find(name)?.place ?? 'gone') };
  if ('attempts' in step)
    return { attempts: ofEach(step.attempts, (name) => 1 + (find(name)?.attempts ?? 0)) };
  if ('displaced' in step) return { displaced: displacedBy(core) };
  if ('add' in step) core.set(taskOf(step.add));
  if ('remove' in step) core.remove(taskOf({ name: step.remove }));
  if ('node' in step) core.set(nodeOf(step.node));
  if ('refuse' in step)
    for (const name of step.refuse) {
      const queued = find(name)!;
      queue.park(queued, { key: queued.task.signature, filters: [step.by ?? 'NodeResourcesFit'] });
    }
  if ('retry' in step) for (const name of step.retry) queue.retry(find(name)!);
  return step;
}

function ofEach<T>(asked: Record<string, T>, answer: (name: string) => T): Record<string, T> {
  return Object.fromEntries(Object.keys(asked).map((name) => [name, answer(name)]));
}

function displacedBy(core: SchedulerCore): Record<string, string[]> {
  const { displacements } = core.decide(100);
  return Object.fromEntries(
    displacements.map(({ preemption: { node, victims } }) => [node, victims.map(nameOf).sort()]),
  );
}
