/** R3 to R10: what may run where, and how often. */
import { Job, Namespace, Node, Queue, Task, Workflow } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { controllerOf, keyOf } from '../../../api/meta/object-meta.ts';
import { milliCpu } from '../../../api/meta/quantity.ts';
import { kernel } from '../kernel/kernel.ts';
import { violate } from '../kernel/trace.ts';
import { hasFaults } from '../scenario/faults.ts';
import type { Users } from '../scenario/users.ts';
import type { Container } from '../world/runtime.ts';
import type { World } from '../world/world.ts';
import { forbidLasting } from './lasting.ts';

const isActive = (task: Task | undefined): task is Task =>
  task !== undefined && !isTerminal(task.status.phase);
const isWanted = (task: Task | undefined): task is Task => isActive(task) && !task.metadata.deletionTimestamp;
const cpuOf = (tasks: readonly Task[]): number =>
  tasks.reduce(
    (total, { spec }) => total + milliCpu(spec.containers[0]?.resources?.requests?.['cpu'] ?? 0),
    0,
  );
/** Identifies the place in a job that a task and its replacements fill. */
const slotOf = (task: Task): string => `${controllerOf(task)?.uid ?? task.metadata.uid} ${task.spec.index}`;

export function checkTasks(world: World, users: Users): void {
  checkCopies(world, users);
  checkResources(world);
  checkMassEviction(world);
  checkRepetition(world, users);
}

function checkCopies(world: World, users: Users): void {
  // A task that was unwanted once may be stopped, even if a restore has brought it back.
  const unwanted = new Set<string | undefined>();
  world.objects.onChange(Task, ({ before, after }) => {
    if (!isWanted(after) || before?.metadata.uid !== after.metadata.uid) unwanted.add(before?.metadata.uid);
  });
  world.onStop.push(({ task, name }) => {
    if (!unwanted.has(task.metadata.uid) && task.spec.runPolicy !== 'AtMostOnce')
      violate('R3', `the agent stopped ${name}, although its task should run`);
  });
  world.onStart.push((container) => {
    const isTwin = (other: Container) => other !== container && slotOf(other.task) === slotOf(container.task);
    const twin = container.task.spec.runPolicy === 'AtMostOnce' && world.running.find(isTwin);
    if (twin) violate('R4', `${container.name} started while ${twin.name} runs`);
  });
  void forbidLasting('R5', 120_000, () =>
    hasFaults(world) || users.ran(/gantry restore/).at(-1)?.exitCode
      ? []
      : world.running
          .filter((one) => !isWanted(world.taskOf(one)))
          .map(({ name }) => `${name} runs although its task has ended`),
  );
}

function checkResources(world: World): void {
  const { objects } = world;
  const fenced = new Set<string | undefined>();
  objects.onChange(Node, ({ before, after }) => {
    if (after) return;
    for (const { metadata, spec } of objects.list(Task))
      if (spec.nodeName === before?.metadata.name) fenced.add(metadata.uid);
  });
  // A task that its job has given up on an unreachable node leaves its share of the queue to its replacement.
  const abandoned = new Set<string | undefined>();
  const defaultQueueOf = ({ metadata }: Task) =>
    objects.get(Namespace, metadata.namespace!)?.metadata.labels?.['gantry.dev/queue'];
  // A task that was created before its namespace got a queue, or before the controllers saw that, needs no admission.
  const exempt = new Set<string | undefined>();
  let labelledMs = 0;
  objects.onChange(Namespace, () => (labelledMs = kernel.nowMs));
  const queueOf = (task: Task) => {
    if (abandoned.has(task.metadata.uid)) return undefined;
    const job = objects.get(Job, `${task.metadata.namespace}/${task.spec.job}`);
    return job?.metadata.uid === controllerOf(task)?.uid
      ? objects.get(Queue, job?.spec.queue ?? defaultQueueOf(task) ?? '')
      : undefined;
  };
  objects.onChange(Task, ({ before, after }) => {
    if (isActive(before) && !isActive(after) && !fenced.has(before.metadata.uid)) {
      const container = world.running.find(({ task }) => task.metadata.uid === before.metadata.uid);
      if (container) violate('R8', `the resources of ${container.name} were freed while it runs`);
    }
    if (after?.status.phase === 'Unknown' && after.metadata.deletionTimestamp)
      abandoned.add(after.metadata.uid);
    if (!before && after && (defaultQueueOf(after) ? kernel.nowMs - labelledMs < 40_000 : !queueOf(after)))
      exempt.add(after.metadata.uid);
    if (!isActive(after) || !after.spec.nodeName || before?.spec.nodeName) return;
    const bound = objects
      .list(Task)
      .filter((task) => isActive(task) && task.spec.nodeName && !fenced.has(task.metadata.uid));
    const onNode = cpuOf(bound.filter(({ spec }) => spec.nodeName === after.spec.nodeName));
    if (onNode > 4000)
      violate('R6', `the tasks on node ${after.spec.nodeName} request ${onNode}m of its 4 CPUs`);
    for (const name of [queueOf(after)?.metadata.name, queueOf(after)?.spec.parent]) {
      const limit = objects.get(Queue, name ?? '')?.spec.limit?.['cpu'];
      if (limit === undefined || exempt.has(after.metadata.uid)) continue;
      const used = cpuOf(
        bound.filter((task) => [queueOf(task)?.metadata.name, queueOf(task)?.spec.parent].includes(name)),
      );
      if (used > milliCpu(limit))
        violate('R7', `the tasks of queue ${name} request ${used}m, and its limit is ${limit}`);
    }
  });
}

/** While most nodes are down, no further node may get the taint that evicts its tasks. */
function checkMassEviction({ objects, network }: World): void {
  const evicts = (node: Node | undefined) => node?.spec.taints?.some(({ effect }) => effect === 'NoExecute');
  let sinceMs = Number.POSITIVE_INFINITY;
  objects.onChange(Node, ({ before, after }) => {
    const nodes = objects.list(Node);
    const down = nodes.filter(({ status }) => !isConditionTrue(status.conditions, 'Ready')).length;
    sinceMs =
      down >= Math.max(3, 0.75 * nodes.length) ? Math.min(sinceMs, kernel.nowMs) : Number.POSITIVE_INFINITY;
    const knownMs = Math.max(sinceMs, ...network.stalls.map(({ untilMs }) => untilMs));
    if (evicts(after) && !evicts(before) && kernel.nowMs - knownMs > 5000)
      violate('R9', `the tasks of node ${after?.metadata.name} are evicted while ${down} nodes are down`);
  });
}

/** Work that is recorded as done must not run again, wherever a controller was killed. */
function checkRepetition({ objects }: World, users: Users): void {
  const done = new Set<string>();
  const isRepeatable = () => users.ran(/gantry (restore|retry|delete tasks)/).length > 0;
  objects.onChange(Task, ({ before, after }) => {
    if (after?.spec.job === undefined) return;
    if (!before && done.has(slotOf(after)) && !isRepeatable())
      violate('R10 task', `task ${keyOf(after)} repeats an index that has succeeded`);
    if (after.status.phase === 'Succeeded' && !after.metadata.deletionTimestamp) done.add(slotOf(after));
  });
  objects.onChange(Job, ({ before, after }) => {
    const owner = !before && after && controllerOf(after);
    if (!owner || owner.kind !== Workflow.kind) return;
    const step = `${owner.uid} ${keyOf(after)}`;
    const isOwned =
      objects.get(Workflow, `${after.metadata.namespace}/${owner.name}`)?.metadata.uid === owner.uid;
    if (done.has(step) && isOwned && !isRepeatable())
      violate('R10 step', `job ${keyOf(after)} of a workflow was created twice`);
    done.add(step);
  });
}
