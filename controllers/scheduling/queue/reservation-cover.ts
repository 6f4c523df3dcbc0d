/**
 * Avoids charging a queue twice for the same reserved capacity. A Reservation sets capacity aside with
 * placeholder tasks, which run no process but count against the queue's limit. A real task that uses this
 * capacity is called "covered", and its resources do not count a second time.
 *
 * A task that is not scheduled yet is assumed to be covered if it fits in the reserved capacity. The
 * scheduler may still place it elsewhere. From then on, the task is no longer covered and counts in full. If
 * that puts the queue or one of its ancestors over its limit, the queue's placeholders are deleted, so that a
 * Reservation cannot be used to exceed the limit.
 */

import { isStandalone } from '../../../api/kinds/jobs/queued-task.ts';
import {
  chooseUnit,
  reservationOf,
  type UnitCapacity,
  unitCapacities,
  unitIn,
} from '../../../api/kinds/reservations/reservation-units.ts';
import type { Queue, Task } from '../../../api/kinds/resources.ts';
import type { QueueTree } from '../../../api/kinds/scheduling/queue-tree.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { controllerOf, keyOf } from '../../../api/meta/object-meta.ts';
import { addAmounts, type ResourceAmounts } from '../../../api/meta/quantity.ts';
import { byQueueOrder } from './fair-share.ts';
import type { Applicant, Leftover } from './shares.ts';

export interface Cover {
  /** How many of the job's admitted tasks fit inside its Reservation, and so are not charged to the queue. */
  held: number;
  /** How many more tasks the job can start inside its Reservation without being charged to the queue. */
  more: number;
}

export interface Coverage {
  /**
   * Maps the uid of each job or standalone task that uses a Reservation to two counts: how many of its
   * admitted tasks fit in the reserved capacity, and how many more would fit. The queue is not charged again
   * for those tasks.
   */
  covers: ReadonlyMap<string, Cover>;
  /**
   * Whether the queue is over its limit. If so, it must give up the placeholder tasks that hold capacity for
   * its Reservations.
   */
  isOverdrawn: boolean;
}

/** The jobs and tasks that belong to one queue. */
export interface QueueContent {
  applicants: readonly Applicant[];
  tasks: readonly Task[];
  /**
   * Tasks that count against the queue's limit although the queue controller did not admit them, such as
   * tasks that Mesos frameworks launched. The controller never preempts them, so their capacity cannot be
   * freed.
   */
  launched: readonly Leftover[];
}

/**
 * Returns the placeholders among a queue's tasks that are currently holding capacity on a node. A placeholder
 * is a task that runs nothing and only holds capacity for a Reservation.
 */
export function placedUnits(tasks: readonly Task[]): Task[] {
  return tasks.filter(
    (task) =>
      isStandalone(task) &&
      task.spec.reservation !== undefined &&
      task.spec.nodeName !== undefined &&
      task.metadata.deletionTimestamp === undefined &&
      !isTerminal(task.status.phase),
  );
}

/** Returns the coverage of each queue that has placed placeholders. */
export function coveragesIn(
  tree: QueueTree,
  contentOf: (queue: Queue) => QueueContent,
): Map<Queue, Coverage> {
  const holders = tree.queues.filter((queue) => placedUnits(contentOf(queue).tasks).length > 0);
  // Under a parent's limit, what is left for one queue depends on the other queues' usage, and so on their coverage.
  const coverages = new Map<Queue, Coverage>();
  const usage = new Map<Queue, ResourceAmounts>();
  const usageOf = (queue: Queue): ResourceAmounts => {
    if (usage.has(queue)) return usage.get(queue)!;
    const content = contentOf(queue);
    const { covers } = coverages.get(queue) ?? coverageIn({}, content);
    const used = usageIn(content, covers, ({ held }) => held);
    if (coverages.has(queue)) for (const { more } of covers.values()) addAmounts(used, { pods: more });
    usage.set(queue, used);
    return used;
  };
  for (const queue of holders) {
    coverages.set(queue, coverageIn(tree.limitLeftFor(queue, usageOf), contentOf(queue)));
    usage.delete(queue);
  }
  return coverages;
}

/** Returns what a queue is charged if each of its applicants has `countOf` tasks. */
function usageIn(
  { applicants, launched }: QueueContent,
  covers: Coverage['covers'],
  countOf: (applicant: Applicant) => number,
): ResourceAmounts {
  const used: ResourceAmounts = {};
  for (const { requests } of launched) addAmounts(used, requests);
  for (const applicant of applicants) {
    const covered = Math.min(countOf(applicant), covers.get(applicant.uid)?.held ?? 0);
    addAmounts(used, applicant.requests, countOf(applicant) - covered);
    addAmounts(used, { pods: covered });
  }
  return used;
}

function coverageIn(limit: ResourceAmounts, content: QueueContent): Coverage {
  const { applicants, tasks } = content;
  const covers = new Map<string, Cover>();
  const units = placedUnits(tasks);
  if (units.length === 0) return { covers, isOverdrawn: false };
  const bound = tasks.filter(
    ({ spec, status }) =>
      spec.reservation === undefined && spec.nodeName !== undefined && !isTerminal(status.phase),
  );
  const capacities = unitCapacities([...units, ...bound]);
  const capacitiesOf = ({ reservation }: Applicant): UnitCapacity[] =>
    units.filter((unit) => reservationOf(unit) === reservation).map((unit) => capacities.get(keyOf(unit))!);
  const users = applicants.filter(({ reservation }) => reservation !== undefined).sort(byQueueOrder);
  for (const user of users) {
    const own = bound.filter((task) => applicantUid(task) === user.uid);
    const inside = own.filter((task) => unitIn(capacities, task)).length;
    const held = inside + fill(capacitiesOf(user), user.requests, user.held - own.length);
    covers.set(user.uid, { held: Math.min(held, user.held), more: 0 });
  }

  const exceeds = (used: ResourceAmounts): boolean =>
    Object.entries(limit).some(([name, most]) => (used[name] ?? 0) > most);
  if (exceeds(usageIn(content, covers, ({ tasks: admitted, wanted }) => Math.min(admitted, wanted))))
    return { covers: new Map(), isOverdrawn: true };
  const used = usageIn(content, covers, ({ held }) => held);
  if (exceeds(used)) return { covers, isOverdrawn: false };

  // A Reservation holds resources, but does not reserve a number of pods. Tasks that use the Reservation
  // therefore still count against their queue's `pods` limit.
  let podsLeft = (limit['pods'] ?? Number.POSITIVE_INFINITY) - (used['pods'] ?? 0);
  for (const user of users) {
    const more = fill(capacitiesOf(user), user.requests, Math.min(user.wanted - user.held, podsLeft));
    covers.get(user.uid)!.more = more;
    podsLeft -= more;
  }
  return { covers, isOverdrawn: false };
}

function applicantUid(task: Task): string | undefined {
  return isStandalone(task) ? task.metadata.uid : controllerOf(task)?.uid;
}

/**
 * Returns how many tasks with these requests fit in the capacity that a Reservation holds, up to `most`. It
 * simulates placing the tasks one by one, in the same way as binding would.
 */
function fill(capacities: readonly UnitCapacity[], requests: ResourceAmounts, most: number): number {
  let count = 0;
  for (; count < most; count++) {
    const capacity = chooseUnit(capacities, requests);
    if (!capacity) break;
    addAmounts(capacity.inside, requests);
  }
  return count;
}

/**
 * Returns the job's request for queue capacity, minus the tasks that fit inside its Reservation. Only the
 * remaining tasks compete for queue capacity.
 */
export function uncoveredPart(applicant: Applicant, { held, more }: Cover): Applicant {
  const { wanted, minMember, tasks } = applicant;
  return {
    ...applicant,
    wanted: Math.max(0, wanted - held - more),
    minMember: Math.max(1, minMember - held - more),
    tasks: Math.max(0, tasks - held),
    held: applicant.held - held,
  };
}
