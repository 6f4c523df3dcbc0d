/**
 * Admits and preempts the members of a PodGroup together. They can be standalone Pods, or the tasks of several jobs.
 * If a queue admitted them one by one, two gangs could each get half of its capacity and wait forever.
 *
 * While a gang lacks members, they apply as one task that requests their sum. Afterwards each competes on its own.
 */
import { queueLabel } from '../../../api/kinds/jobs/job-labels.ts';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import {
  type GangMembership,
  type GangNeed,
  type GangTerms,
  gangMembershipOf,
  gangNeedOf,
  PodGroupTable,
  templateMembershipOf,
} from '../../../api/kinds/scheduling/pod-groups.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { addAmounts, amountsFit, largerAmounts, type ResourceAmounts } from '../../../api/meta/quantity.ts';
import type { ControllerDefinition, ReconcileContext, Source } from '../../../client/controller.ts';
import type { PodGroupWatch } from '../../../client/pod-group-watch.ts';
import { addToGroup } from '../../../lib/group-by.ts';
import { indexMembers, membersOf } from '../pod-group/members.ts';
import { allocateShares } from './fair-share.ts';
import { type Applicant, type Applications, runMsOf, type Shares } from './shares.ts';

export interface PodGroups {
  termsOf(gang: GangMembership): GangTerms | undefined;
  membersOf(key: string): readonly Task[];
}

/** Gives the queue controller the PodGroups, as `podGroups` in its context, and runs it when one changes. */
export function withPodGroups(definition: ControllerDefinition, watch?: PodGroupWatch): ControllerDefinition {
  if (!watch) return definition;
  const table = new PodGroupTable();
  const follow: Source = (informers, _caches, enqueue) => {
    indexMembers(watch, informers);
    watch.onChange(({ type, object }) => {
      if (table.observe(object, type === 'deleted')) enqueue('queues');
    });
  };
  const extended = (context: ReconcileContext): ReconcileContext & { podGroups: PodGroups } => ({
    ...context,
    podGroups: { termsOf: (gang) => table.termsOf(gang), membersOf: (key) => membersOf(context, key) },
  });
  return {
    ...definition,
    sources: [...definition.sources, follow],
    reconcile: (key, context) => definition.reconcile(key, extended(context)),
  };
}

/** A job or a standalone task whose tasks belong to a PodGroup. */
interface Part {
  applicant: Applicant;
  role: string | undefined;
}

interface QueuedGang {
  parts: Part[];
  terms: GangTerms;
  /** The roles of the members that count without admission: those that have succeeded or are in no queue. */
  others: (string | undefined)[];
}

/** The members that one queue must admit at once, and the applicant that stands for them. */
interface Bundle {
  applicant: Applicant;
  counts: [Applicant, number][];
}

interface Sources {
  jobs: readonly Job[];
  tasks: readonly Task[];
  podGroups: PodGroups | undefined;
}

export function allocateWithPodGroups(applications: Applications, sources: Sources): Shares {
  const gangs = gangsOf(applications.jobs, sources);
  if (gangs.length === 0) return allocateShares(applications);
  const [lacking, whole] = [[] as QueuedGang[], [] as QueuedGang[]];
  for (const gang of gangs)
    (gang.terms.problem || needOf(gang, admittedOf).needed > 0 ? lacking : whole).push(gang);
  const bundles = lacking.flatMap(bundlesOf);
  const frozen = new Set(lacking.flatMap(({ parts }) => parts.map(({ applicant }) => applicant)));
  const jobs = applications.jobs.map((one) =>
    frozen.has(one) ? { ...one, wanted: admittedOf(one), optional: 0, reserved: 0 } : one,
  );
  const shares = allocateShares({
    ...applications,
    jobs: [...jobs, ...bundles.map(({ applicant }) => applicant)],
  });
  const tasks = new Map(shares.tasks);
  const countOf = ({ uid }: Applicant): number => tasks.get(uid) ?? 0;
  for (const { applicant, counts } of bundles)
    if (countOf(applicant) > 0)
      for (const [part, count] of counts) tasks.set(part.uid, countOf(part) + count);
  for (const gang of whole) {
    if (needOf(gang, countOf).needed <= 0) continue;
    // The gang cannot work without the preempted members. Those of a higher priority keep their capacity.
    const parts = gang.parts.map(({ applicant }) => applicant);
    const highest = parts.reduce(
      (most, part) => (countOf(part) < admittedOf(part) ? Math.max(most, part.priority) : most),
      Number.NEGATIVE_INFINITY,
    );
    for (const { uid, priority } of parts) if (priority <= highest) tasks.set(uid, 0);
  }
  const firstParts = new Map(bundles.map(({ applicant, counts }) => [applicant.uid, counts[0]![0].uid]));
  const asParts = (uids: ReadonlySet<string>) => new Set([...uids].map((uid) => firstParts.get(uid) ?? uid));
  return { ...shares, tasks, starving: asParts(shares.starving), backfilled: asParts(shares.backfilled) };
}

function admittedOf({ tasks, wanted, optional = 0 }: Applicant): number {
  return Math.min(tasks, wanted + optional);
}

function gangsOf(applicants: readonly Applicant[], { jobs, tasks, podGroups }: Sources): QueuedGang[] {
  if (!podGroups) return [];
  const memberships = new Map<string | undefined, GangMembership>();
  const add = (uid: string | undefined, gang: GangMembership | undefined) =>
    gang?.podGroup && memberships.set(uid, gang);
  for (const job of jobs) add(job.metadata.uid, templateMembershipOf(job));
  for (const task of tasks) add(task.metadata.uid, gangMembershipOf(task));
  const byKey = new Map<string, Part[]>();
  for (const applicant of memberships.size > 0 ? applicants : []) {
    const gang = memberships.get(applicant.uid);
    if (gang) addToGroup(byKey, gang.key, { applicant, role: gang.role });
  }
  return [...byKey].flatMap(([key, parts]) => {
    const terms = podGroups.termsOf(memberships.get(parts[0]!.applicant.uid)!);
    // A Reservation admits its users before this point, and hides how many there are.
    if (!terms || parts.some(({ applicant }) => applicant.reservation !== undefined)) return [];
    const others = (terms.problem ? [] : podGroups.membersOf(key)).filter(countsWithoutAdmission);
    return [{ parts, terms, others: others.map((task) => gangMembershipOf(task)?.role) }];
  });
}

function countsWithoutAdmission({ metadata, status: { phase } }: Task): boolean {
  if (isTerminal(phase)) return phase === 'Succeeded';
  return metadata.deletionTimestamp === undefined && metadata.labels?.[queueLabel] === undefined;
}

function presentIn({ parts, others }: QueuedGang, countOf: (applicant: Applicant) => number) {
  const byRole = new Map<string | undefined, number>();
  let total = 0;
  const add = (role: string | undefined, count: number): void => {
    byRole.set(role, (byRole.get(role) ?? 0) + count);
    total += count;
  };
  for (const role of others) add(role, 1);
  for (const { applicant, role } of parts) add(role, countOf(applicant));
  return { total, ofRole: (role: string) => byRole.get(role) ?? 0 };
}

function needOf(gang: QueuedGang, countOf: (applicant: Applicant) => number): GangNeed {
  return gangNeedOf(gang.terms, presentIn(gang, countOf));
}

/** Returns one bundle for each queue with missing members, or none if too few of them have applied. */
function bundlesOf(gang: QueuedGang): Bundle[] {
  const picked = gang.terms.problem ? undefined : missingMembersOf(gang);
  const byQueue = Map.groupBy(picked ?? [], ([{ queue }]) => queue);
  const isStart = presentIn(gang, admittedOf).total === 0 && byQueue.size === 1;
  return [...byQueue.values()].map((counts) => {
    const parts = counts.map(([part]) => part);
    const sum: ResourceAmounts = {};
    for (const [part, count] of counts) addAmounts(sum, part.requests, count);
    const lowest = parts.reduce((least, part) => (part.priority < least.priority ? part : least));
    const applicant: Applicant = {
      queue: lowest.queue,
      uid: `${parts[0]!.uid} with its gang`,
      priority: lowest.priority,
      priorityClassName: lowest.priorityClassName,
      createdMs: Math.min(...parts.map(({ createdMs }) => createdMs)),
      wanted: 1,
      minMember: 1,
      tasks: 0,
      reserved: 0,
      held: 0,
      // With room for `minResources`, a Spark driver can go on to start its executors.
      requests: isStart ? largerAmounts(sum, gang.terms.minResources) : sum,
      isOverdue: parts.some(({ isOverdue }) => isOverdue),
      isEndless: parts.some(({ isEndless }) => isEndless),
      isBackfilled: parts.some(({ isBackfilled }) => isBackfilled),
      // The tasks of members that are created later have no known limit.
      ...(amountsFit(gang.terms.minResources, sum) ? { runMs: Math.max(...parts.map(runMsOf)) } : {}),
    };
    return { applicant, counts };
  });
}

/** Chooses the oldest waiting tasks that complete the gang, first for the roles that it lacks. */
function missingMembersOf(gang: QueuedGang): Map<Applicant, number> | undefined {
  const need = needOf(gang, admittedOf);
  const parts = gang.parts.toSorted((left, right) => left.applicant.createdMs - right.applicant.createdMs);
  const picked = new Map<Applicant, number>();
  let { needed } = need;
  const pick = (applicant: Applicant, most: number): number => {
    const before = picked.get(applicant) ?? 0;
    const count = Math.max(0, Math.min(most, applicant.wanted - admittedOf(applicant) - before));
    if (count > 0) picked.set(applicant, before + count);
    needed -= count;
    return count;
  };
  const roles = new Map<string | undefined, number>(need.roles);
  for (const { applicant, role } of parts) {
    const count = roles.get(role);
    if (count) roles.set(role, count - pick(applicant, count));
  }
  for (const { applicant } of parts) pick(applicant, needed);
  return needed > 0 || [...roles.values()].some((count) => count > 0) ? undefined : picked;
}
