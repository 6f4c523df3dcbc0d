/**
 * Selects preemption victims on one node, and compares the cost of preemption between nodes. This is
 * kube-scheduler's DefaultPreemption with Borg's priority bands. The module only selects victims and evicts
 * nothing.
 *
 * A victim must have a lower priority than the preemptor. Production tasks and tasks of the default class
 * preempt only tasks of lower bands (see `victimLimit`).
 *
 * To choose the victims, the module simulates removing every possible victim from the node. It then adds the
 * tasks back one at a time, keeping each one if the preemptor still fits. Tasks that a disruption budget
 * protects are added back first, then the rest in order of importance. The tasks that cannot be added back
 * are the victims. They are the least important tasks that actually block the preemptor.
 *
 * Violations of required anti-affinity and spread constraints are resolved like a resource shortage, by
 * evicting tasks on the same node. A gang that would drop below its minimum size is evicted entirely, because
 * its remaining tasks could not work.
 */

import { victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import { chooseDevices, type DeviceShares, gpuMilli } from '../../api/kinds/tasks/devices.ts';
import { hostPortsConflict } from '../../api/kinds/tasks/task-request.ts';
import { type Budgets, BudgetUse } from './budgets.ts';
import type { DomainFilter } from './domain-filter.ts';
import type { Gangs } from './gangs.ts';
import { bytesToProvision, diskResource } from './plugins/volume-binding.ts';
import type { Resident, Residents } from './snapshot/residents.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';

/** A set of preemption victims for one node, and their cost (see `compareCandidates`). */
export interface PreemptionCandidate {
  /**
   * The tasks to evict, most important first. If the eviction would break up a gang, the list also includes
   * that gang's members on other nodes.
   */
  victims: readonly Resident[];
  /** The number of victims whose eviction violates a disruption budget. */
  violations: number;
  /** The highest priority among the victims, or -Infinity if there are none. */
  highest: number;
  /**
   * The sum of the victims' priorities. A constant is added to each priority to make it non-negative, so that
   * an additional victim never lowers the sum.
   */
  sum: number;
  /**
   * The work that evicting the victims would throw away, in seconds × (CPUs + GPUs). For example, a victim
   * with 2 CPUs and 1 GPU that has run for 60 seconds adds 180.
   *
   * Running time is measured up to a fixed moment: the end of the hour in which the preempting task was
   * created. With the current time, the value would keep growing and could not be cached.
   */
  lost: number;
  count: number;
  /**
   * A preemption cost that favors evicting recently started tasks. It is the earliest start time among the
   * highest-priority victims, negated, so that a later start gives a lower cost.
   */
  start: number;
}

/** The lowest possible priority. Priorities are signed 32-bit integers. */
const lowestPriority = -(2 ** 31);

/** The parts of the cluster state that victim selection reads. */
export interface PreemptionState {
  /**
   * Invalidates the cached preemption results for each job whose gang or disruption budget has changed. The
   * results are invalidated on every node that runs one of the job's tasks.
   */
  settleJobs?(): void;
  snapshot: Snapshot;
  residents: Residents;
  gangs: Gangs;
  budgets: Budgets;
  /**
   * The filters that can reject a node because of other tasks in the node's topology domain. Defaults to no
   * filters.
   */
  domainFilters?: readonly DomainFilter[];
  /**
   * Caches the cost of evicting all tasks of a gang. The key is the gang and the victim's role. The entries
   * apply to a single preempting task, and are valid only until the cluster state changes.
   */
  wholeGangs?: Map<string, PreemptionCandidate>;
}

/**
 * Returns how much of a resource preemption could make available on the node. This is the free amount, plus
 * the requests of tasks that are terminating or have a priority below `limit`.
 */
export function clearable(
  { snapshot, residents }: Pick<PreemptionState, 'snapshot' | 'residents'>,
  { resource, slot, limit }: { resource: string; slot: number; limit: number },
): number {
  let sum = snapshot.resource(resource)?.free[slot] ?? 0;
  for (const { ending, priority, requests } of residents.on(slot))
    if (ending || priority < limit) sum += requests[resource] ?? 0;
  return sum;
}

/** Selects the victims on one node. Returns undefined if no permitted eviction makes the task fit there. */
export function candidateOn(
  task: SchedulingTask,
  slot: number,
  cluster: PreemptionState,
): PreemptionCandidate | undefined {
  const fit = new PreemptorFit(task, slot, cluster);
  const victims = victimsOn(slot, { fit, limit: victimLimit(task) }, cluster);
  fit.restore();
  return victims && withGangs(task, victims, cluster);
}

/** Computes the cost of evicting all of these victims, which may be on different nodes. */
export function candidateOf(
  { created }: SchedulingTask,
  victims: readonly Resident[],
  cluster: PreemptionState,
): PreemptionCandidate {
  return costOf([...victims].sort(byImportance), cluster, hourOf(created) * 3_600_000);
}

function victimsOn(
  slot: number,
  { fit, limit }: { fit: PreemptorFit; limit: number },
  cluster: PreemptionState,
): Resident[] | undefined {
  const { residents } = cluster;
  const possibleVictims: Resident[] = [];
  for (const resident of residents.on(slot)) {
    if (!resident.ending && resident.priority >= limit) {
      if (fit.conflictsWith(resident)) return undefined;
      continue;
    }
    fit.release(resident);
    if (!resident.ending) possibleVictims.push(resident);
  }
  if (!fit.fits) return undefined;
  const { protectedOnes, others } = byProtection(possibleVictims.sort(byImportance), cluster);
  return [...protectedOnes, ...others].filter((resident) => !fit.takeBack(resident));
}

/**
 * Splits tasks into two lists: those that a disruption budget protects from eviction, and all others. As in
 * kube-scheduler, tasks are counted against their budget in order of importance, most important first. Once
 * the budget allows no more evictions, its remaining tasks are protected.
 */
function byProtection(
  residents: readonly Resident[],
  { budgets }: PreemptionState,
): { protectedOnes: Resident[]; others: Resident[] } {
  const use = new BudgetUse(budgets);
  const protectedOnes: Resident[] = [];
  const others: Resident[] = [];
  for (const resident of residents) (use.spares(resident) ? others : protectedOnes).push(resident);
  return { protectedOnes, others };
}

/**
 * Completes the list of preemption victims, and computes the cost of evicting them. If the evictions would
 * take a gang below its minimum size, the gang's remaining members become victims too. Evicting a whole gang
 * costs the same for every candidate node, so that result is cached.
 */
function withGangs(
  task: SchedulingTask,
  victims: readonly Resident[],
  cluster: PreemptionState,
): PreemptionCandidate {
  const { residents, gangs, wholeGangs } = cluster;
  const [first, second] = victims;
  const key = first?.gang && !second ? `${first.gang.key} ${first.gang.minMember} ${first.gang.role}` : '';
  const known = wholeGangs?.get(key);
  if (known && !first?.ending) return known;
  const all = new Map(victims.map((victim) => [victim.uid, victim]));
  const leaving = victims.flatMap(({ gang, ending }) => (gang && !ending ? gang : []));
  const limit = victimLimit(task);
  for (const members of Map.groupBy(leaving, (gang) => gang.key).values()) {
    if (!gangs.breaksWithout(members)) continue;
    // A member that the task may not preempt stays. It must not protect the others, whose priority is low.
    for (const member of residents.ofGang(members[0]!.key))
      if (!member.ending && member.priority < limit) all.set(member.uid, member);
  }
  const candidate = candidateOf(task, [...all.values()], cluster);
  if (key !== '' && all.size > 1) wholeGangs?.set(key, candidate);
  return candidate;
}

function violationsOf(victims: readonly Resident[], { budgets }: PreemptionState): number {
  const use = new BudgetUse(budgets);
  return victims.filter((victim) => !use.spares(victim)).length;
}

/**
 * A task may need new volumes to be provisioned. This function adds the size of those volumes to the task's
 * ephemeral-storage request, because volumes and ephemeral storage use the same disk.
 */
function withVolumes(task: SchedulingTask, snapshot: Snapshot): Pick<SchedulingTask, 'requests' | 'ports'> {
  const bytes = bytesToProvision(task, snapshot);
  if (bytes === 0) return task;
  const { requests, ports } = task;
  return { requests: { ...requests, [diskResource]: (requests[diskResource] ?? 0) + bytes }, ports };
}

/**
 * Tracks whether the preempting task fits on a node while a simulation removes possible victims and adds them
 * back. Checks resources, GPUs, host ports and topology constraints.
 */
class PreemptorFit {
  readonly #left: Record<string, number> = {};
  readonly #ports: readonly string[];
  readonly #slot: number;
  readonly #snapshot: Snapshot;
  readonly #gpuMilli: number;
  /** The GPU capacity that the preemption simulation has freed so far by removing tasks from the node. */
  readonly #returned = new Set<DeviceShares>();
  /**
   * The topology filters, such as topology spread, that reject the node before any task is preempted. Filters
   * that already accept the node are left out.
   */
  readonly #refusing: readonly DomainFilter[];
  readonly #removedResidents = new Set<Resident>();

  constructor(task: SchedulingTask, slot: number, { snapshot, domainFilters = [] }: PreemptionState) {
    const { requests, ports } = withVolumes(task, snapshot);
    this.#ports = ports;
    this.#slot = slot;
    this.#snapshot = snapshot;
    this.#gpuMilli = requests[gpuMilli] ?? 0;
    this.#refusing = domainFilters.filter((filter) => !filter.admits(slot));
    for (const resource in requests)
      this.#left[resource] = (snapshot.resource(resource)?.free[slot] ?? 0) - (requests[resource] ?? 0);
  }

  get fits(): boolean {
    for (const resource in this.#left) if (this.#left[resource]! < 0) return false;
    return this.#isAdmitted;
  }

  conflictsWith({ ports }: Resident): boolean {
    return ports.some((port) => this.#ports.some((own) => hostPortsConflict(own, port)));
  }

  release(resident: Resident): void {
    const { requests } = resident;
    for (const resource in this.#left) this.#left[resource]! += requests[resource] ?? 0;
    this.#removeResident(resident);
  }

  /**
   * Adds a possible victim back to the node in the simulation, so that it is not evicted. Returns false, and
   * changes nothing, if the preempting task would then no longer fit.
   */
  takeBack(resident: Resident): boolean {
    if (this.conflictsWith(resident)) return false;
    const { requests } = resident;
    for (const resource in this.#left) if (this.#left[resource]! < (requests[resource] ?? 0)) return false;
    this.#putBack(resident);
    if (!this.#isAdmitted) {
      this.#removeResident(resident);
      return false;
    }
    for (const resource in this.#left) this.#left[resource]! -= requests[resource] ?? 0;
    return true;
  }

  /**
   * Restores the task count of each topology domain. Simulating a preemption changes these counts, and other
   * code shares them. This object must not be used afterwards.
   */
  restore(): void {
    for (const resident of this.#removedResidents) this.#putBack(resident);
  }

  get #isAdmitted(): boolean {
    return this.#hasDevices && this.#refusing.every((filter) => filter.admits(this.#slot));
  }

  /**
   * Returns whether the task's GPU request fits on the node. Each GPU is checked separately, because having
   * enough free capacity in total is not sufficient. A fractional request must fit on a single GPU, and a
   * request for whole GPUs needs GPUs that no other task uses.
   */
  get #hasDevices(): boolean {
    if (this.#gpuMilli === 0) return true;
    const free = this.#snapshot.deviceFree(this.#slot, this.#returned);
    return chooseDevices(free, this.#gpuMilli) !== undefined;
  }

  #removeResident(resident: Resident): void {
    this.#removedResidents.add(resident);
    if (resident.devices) this.#returned.add(resident.devices);
    for (const filter of this.#refusing) filter.removeResident(this.#slot, resident);
  }

  #putBack(resident: Resident): void {
    this.#removedResidents.delete(resident);
    if (resident.devices) this.#returned.delete(resident.devices);
    for (const filter of this.#refusing) filter.putBack(this.#slot, resident);
  }
}

/**
 * Orders tasks by importance: higher priority first, then gang members, then the longest running, then by
 * name.
 */
function byImportance(left: Resident, right: Resident): number {
  if (left.priority !== right.priority) return right.priority - left.priority;
  if (!left.gang !== !right.gang) return left.gang ? -1 : 1;
  if (left.startedMs !== right.startedMs) return left.startedMs - right.startedMs;
  return left.key < right.key ? -1 : 1;
}

/** Computes the cost of evicting `victims`, which must be sorted most important first. */
function costOf(victims: readonly Resident[], cluster: PreemptionState, nowMs: number): PreemptionCandidate {
  const [first] = victims;
  if (!first)
    return { victims, violations: 0, highest: Number.NEGATIVE_INFINITY, sum: 0, lost: 0, count: 0, start: 0 };
  return {
    victims,
    violations: violationsOf(victims, cluster),
    highest: first.priority,
    sum: victims.reduce((sum, { priority }) => sum + priority - lowestPriority, 0),
    lost: victims.reduce((sum, victim) => sum + lostWork(victim, nowMs), 0),
    count: victims.length,
    start: -first.startedMs,
  };
}

function lostWork({ startedMs, requests }: Resident, nowMs: number): number {
  if (startedMs === 0) return 0;
  const seconds = Math.max(0, nowMs - startedMs) / 1000;
  return (seconds * ((requests['cpu'] ?? 0) + (requests[gpuMilli] ?? 0))) / 1000;
}

/**
 * Converts a timestamp to hours since 1970, rounded up.
 *
 * Preemption prefers victims that would lose the least running time. That time keeps growing, so it could not
 * be cached if it were measured up to the present. Preemption measures it up to the creation time of the
 * preempting task instead. Rounding that creation time lets tasks created in the same hour share the cached
 * results.
 */
export function hourOf(created: string): number {
  return Math.ceil((Date.parse(created) || 0) / 3_600_000);
}

/**
 * Rounds a duration down to whole hours. Preemption compares sets of victims by how much running time they
 * would lose. Rounding keeps a difference of a few minutes from deciding that comparison. The next criterion,
 * which favors fewer victims, decides instead.
 */
function wholeHours(seconds: number): number {
  return Math.floor(seconds / 3600);
}

/**
 * Compares two preemption candidates. A negative result means that `left` is cheaper. Zero means a tie, and
 * the order of the nodes then decides.
 */
export function compareCandidates(left: PreemptionCandidate, right: PreemptionCandidate): number {
  if (left.violations !== right.violations) return left.violations - right.violations;
  if (left.highest !== right.highest) return left.highest < right.highest ? -1 : 1;
  return (
    wholeHours(left.lost) - wholeHours(right.lost) ||
    left.sum - right.sum ||
    left.lost - right.lost ||
    left.count - right.count ||
    left.start - right.start
  );
}
