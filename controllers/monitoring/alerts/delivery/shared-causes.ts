/**
 * Finds the causes that the jobs of one namespace share: a lost node, or a job that others depend on. Pure
 * functions, in time linear in the number of jobs and dependencies.
 */
import { dependencyProblem, jobHealth } from '../../../../api/kinds/jobs/job-health.ts';
import type { Job, Task } from '../../../../api/kinds/resources.ts';
import { requestFailureReasons } from '../../../../api/kinds/services/request-failure.ts';
import { unschedulableReasons } from '../../../../api/kinds/tasks/task-health.ts';
import { type Health, isProblem } from '../../../../api/meta/health.ts';
import { addToGroup } from '../../../../lib/group-by.ts';

export interface SharedCause {
  /** Such as `node/n2` or `job/db`. */
  object: string;
  /** Such as `node n2 is unreachable`. */
  summary: string;
  /** What is wrong with a job that is the cause. Can be empty. */
  detail: string;
  /** The names of the jobs that have a problem, starting with those that are nearest to the cause. */
  failing: string[];
  /** The names of the jobs that depend on the cause, but have no problem so far. */
  atRisk: string[];
}

export interface JobFacts {
  job: Job;
  tasks: readonly Task[];
  dependencies: readonly Job[];
}

interface Member extends JobFacts {
  health: Health;
}

/** Returns the cause for each job, by its name. A job whose problem concerns no other object has none. */
export function findSharedCauses(facts: readonly JobFacts[]): Map<string, SharedCause> {
  const members = facts.map((each) => ({ ...each, health: jobHealth(each.job) }));
  const dependents = new Map<Job, Member[]>();
  for (const member of members.filter(mayBeVictim))
    for (const dependency of member.dependencies) addToGroup(dependents, dependency, member);
  const dependentsOf = (member: Member): Member[] => dependents.get(member.job) ?? [];
  const down = members
    .filter(isDown)
    .sort((left, right) => (right.health.since ?? '').localeCompare(left.health.since ?? ''));
  const victims = reachable(down.flatMap(dependentsOf), dependentsOf);
  const [byObject, byJob] = [new Map<string, SharedCause>(), new Map<string, SharedCause>()];
  const isNew = ({ job }: Member): boolean => !byJob.has(job.metadata.name);
  // Of several independent causes, the newest explains a new alert. In a cycle, the oldest problem is the cause.
  const roots = [
    ...down.filter((each) => !victims.has(each)),
    ...down.toReversed(),
    ...members.filter(lostNodeOf),
  ];
  for (const root of roots) {
    if (!isNew(root)) continue;
    const own = causeAt(root);
    const cause = byObject.get(own.object) ?? own;
    byObject.set(cause.object, cause);
    for (const member of isDown(root)
      ? reachable([root], (each) => dependentsOf(each).filter(isNew))
      : [root]) {
      const { job, health } = member;
      byJob.set(job.metadata.name, cause);
      if (isProblem(health)) cause.failing.push(job.metadata.name);
      else if (member !== root && health.state !== 'Complete') cause.atRisk.push(job.metadata.name);
    }
  }
  const isShared = ([name, { object, failing, atRisk }]: [string, SharedCause]): boolean =>
    object !== `job/${name}` || failing.length + atRisk.length > 1;
  return new Map([...byJob].filter(isShared));
}

function reachable(from: readonly Member[], next: (member: Member) => Member[]): Set<Member> {
  const found = new Set(from);
  for (const member of found) for (const each of next(member)) found.add(each);
  return found;
}

function isDown({ job, health: { state, reason } }: Member): boolean {
  // A job that was scaled to zero for being idle starts again at the next connection.
  if (state === 'Suspended') return job.spec.suspend === true || !job.spec.scale;
  // A job that keeps crashing alternates between Unavailable and Degraded.
  if (state === 'Degraded')
    return reason === requestFailureReasons.failing || job.status.outages !== undefined;
  return state === 'Unavailable' || state === 'Failed';
}

/** A dependency can make a program fail or wait. It does not explain a missing image or a lack of memory. */
function mayBeVictim({ job, tasks, health }: Member): boolean {
  if (!isProblem(health)) return health.state !== 'Suspended';
  const hasRun = ({ status }: Task): boolean => status.phase === 'Running' || status.phase === 'Failed';
  if (health.reason === 'OOMKilled' || (health.state === 'Unavailable' && isPlacementProblem(health)))
    return false;
  return dependencyProblem(job) !== undefined || (health.state !== 'Failed' && tasks.some(hasRun));
}

/** A replacement is unschedulable if its volume is on the lost node, or if the other nodes are full. */
function isPlacementProblem({ reason }: Health): boolean {
  return reason === 'NodeLost' || unschedulableReasons.includes(reason);
}

function lostNodeOf({ tasks, health }: Member): string | undefined {
  if (!isPlacementProblem(health)) return undefined;
  return tasks.find(({ status }) => status.phase === 'Unknown')?.spec.nodeName;
}

function causeAt(root: Member): SharedCause {
  const affected = { failing: [], atRisk: [] };
  const node = lostNodeOf(root);
  if (node)
    return { object: `node/${node}`, summary: `node ${node} is unreachable`, detail: '', ...affected };
  const { namespace, name } = root.job.metadata;
  const { state, reason, message } = root.health;
  const what = reason === 'ScaledToZero' ? 'scaled to zero' : state.toLowerCase();
  const summary = `job ${namespace}/${name} ${state === 'Failed' ? 'has' : 'is'} ${what}`;
  return { object: `job/${name}`, summary, detail: message, ...affected };
}
