/** Looks at the workloads beside the request's path, which share a server, a volume or a Service with it. Pure functions. */
import { isKind } from '../../../api/kinds/health/related.ts';
import { Job, Service, Task } from '../../../api/kinds/resources.ts';
import { isServing, isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { claimKeysOf } from '../../../api/kinds/tasks/task-references.ts';
import { isProblem } from '../../../api/meta/health.ts';
import { controllerOf, type KubeObject, splitKey } from '../../../api/meta/object-meta.ts';
import { counted } from '../../../lib/plural.ts';
import { age } from '../../../lib/terminal/age.ts';
import { labelsText, newestFirst } from '../causes/finding.ts';
import { Remedies, workloadOf } from '../causes/remedies.ts';
import { tracerOf } from '../causes/trace.ts';
import { backendsOf, connectionsOf, jobOf, serversOf, targetText } from '../dependencies/connections.ts';
import { idKey, idOf, referenceTo } from '../diagnosis.ts';
import { logEvidence } from '../evidence.ts';
import { tellingLine } from '../log-errors.ts';
import type { Difference, Fault, Subject } from '../methods/method.ts';
import { targetsOnPath } from '../methods/subject.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { differenceOf } from './changes.ts';
import { clockSkewMs, createdMs, type Inquiry, indirectMs, isRelease, promptMs } from './onset.ts';
import { changeClause, type Histories, type RecentChange, recentMs } from './recent-changes.ts';

export interface Neighbor {
  /** A job, or a task that has none. */
  runner: Job | Task;
  /** The running ones come first. */
  tasks: Task[];
  /** The jobs on the path that it connects to. */
  servers: Job[];
  /** What it shares with the path, such as `Service db`. */
  shared: string;
}

const maxExamined = 40;
const maxNeighbors = 8;
/** A new client can take this long to use up a server's connections, memory or disk. */
const buildUpMs = 1800_000;

export function neighborsOf({ tasks, servers, chain }: Subject, graph: ObjectGraph): Neighbor[] {
  const onPath = [...tasks, ...servers];
  // Compare UIDs, because the object that the user named is not the one that a list returns.
  const uids = new Set(onPath.map((task) => (jobOf(task, graph) ?? task).metadata.uid));
  const isOnPath = ({ metadata }: Job | Task): boolean => uids.has(metadata.uid);
  const claims = new Set(onPath.flatMap(claimKeysOf));
  const isBatch = (runner: Job | Task): number =>
    Number(!isKind(runner, Job) || runner.spec.type === 'Batch');
  if (onPath.length === 0) return [];
  const place = tasks[0] ?? chain[0]!;
  const runners = [
    ...graph.list(Job, place),
    ...graph.list(Task, place).filter((task) => !controllerOf(task)),
  ]
    .filter((runner) => !isOnPath(runner))
    .sort(newestFirst);
  const candidates = [...Map.groupBy(runners, isBatch).values()].map((alike) =>
    alike.slice(0, maxExamined).flatMap((runner): Neighbor[] => {
      const all = isKind(runner, Job) ? graph.tasksOf(runner) : [runner];
      const own = all.toSorted((left, right) => Number(isLive(right)) - Number(isLive(left)));
      const connections = connectionsOf(own[0] ?? runner, [], graph).filter(
        (each) => each.basis !== 'spec.after' && serversOf(each, graph).some(isOnPath),
      );
      const shared = [
        ...new Set(connections.map(targetText)),
        ...(own[0] ? claimKeysOf(own[0]) : [])
          .filter((key) => claims.has(key))
          .map((key) => `claim ${splitKey(key).name}`),
      ];
      const used = connections.flatMap((each) => serversOf(each, graph));
      return shared.length > 0 ? [{ runner, tasks: own, servers: used, shared: shared.join(' and ') }] : [];
    }),
  );
  return candidates.flatMap((alike) => alike.slice(0, maxNeighbors));
}

const isLive = ({ status }: Task): boolean => !isTerminal(status.phase);

/** Finds the neighbors that were started, released or scaled up before the failure. */
export function arrivalDifferences(neighbors: readonly Neighbor[], inquiry: Inquiry): Difference[] {
  return neighbors.flatMap((each) => arrivalOf(each, inquiry) ?? growthOf(each, inquiry) ?? []);
}

function arrivalOf(
  { runner, tasks, servers, shared }: Neighbor,
  { failure, graph }: Inquiry,
): Difference | undefined {
  const { implicated, root, task } = failure;
  const onsetMs = Number.isNaN(failure.onsetMs) ? graph.nowMs : failure.onsetMs;
  const startOf = (each: Task): number => Date.parse(each.status.startTime ?? '');
  const endOf = (each: Task): number =>
    isLive(each) ? graph.nowMs : Date.parse(each.status.finishTime ?? '');
  const isService = isKind(runner, Job) && runner.spec.type !== 'Batch';
  const run = tasks.find(
    (each) => startOf(each) - clockSkewMs <= onsetMs && onsetMs <= endOf(each) + promptMs,
  );
  const sinceMs = onsetMs - (isService || !run ? createdMs(runner) : startOf(run));
  const isNewer = createdMs(runner) > createdMs(workloadOf(task ?? root, graph)) + promptMs;
  if (!run || sinceMs > buildUpMs || (isService && !isNewer)) return undefined;
  const workload = workloadOf(runner, graph);
  const origin = idOf(workload);
  const schedule = controllerOf(workload);
  const name = `${referenceTo(origin)}${schedule ? ` of ${schedule.kind} ${schedule.name}` : ''}`;
  const isImplicated = implicated && serversOf(implicated, graph).some((job) => servers.includes(job));
  // Earlier runs of a schedule have done no harm, so one that has ended too is a weaker suspect.
  const isRoutine = schedule && !isLive(run);
  const isTimed = !Number.isNaN(failure.onsetMs) && (sinceMs <= indirectMs || !isLive(run)) && !isRoutine;
  const isExcluded = implicated && !isImplicated;
  const tie = !isTimed || isExcluded ? 'Possible' : implicated?.echo ? 'Corroborated' : 'Timing';
  const ran = `${isLive(run) ? 'started' : 'ran'} ${age(run.status.startTime, graph.nowMs)} ago`;
  const harm = isLive(run)
    ? 'may overload it, hold locks or change data'
    : 'may have changed data, which no undo reverts';
  return {
    tie,
    origin,
    fact: `${isTimed ? 'this began when ' : ''}${name}, which also uses ${shared}, ${ran}`,
    isContext: !isExcluded && (isTimed || isLive(run)),
    suspicion: `${name} ${ran} and also uses ${shared}; it ${harm}`,
    // Unless something points to the shared server, a change on the path itself is the better suspect.
    timeMs: isImplicated || !isTimed ? startOf(run) : undefined,
    evidence: [(tie !== 'Possible' && logEvidence(run, graph)) || []].flat(),
    inspect: new Remedies(runner, graph).run('See what the job did', 'logs'),
  };
}

function growthOf({ runner, shared }: Neighbor, inquiry: Inquiry): Difference | undefined {
  const { failure, histories, graph } = inquiry;
  const isGrowth = ({ fields }: RecentChange): boolean =>
    fields.some(({ path, before, after }) => path === 'spec.replicas' && Number(after) > Number(before));
  const change = histories
    .get(idKey(idOf(workloadOf(runner, graph))))
    ?.find((each) => (isGrowth(each) || isRelease(each)) && each.timeMs - clockSkewMs <= failure.onsetMs);
  if (!change || failure.onsetMs - change.timeMs > buildUpMs) return undefined;
  const isTimed = failure.onsetMs - change.timeMs <= (isGrowth(change) ? indirectMs : promptMs);
  const difference = differenceOf([change], isTimed ? 'Timing' : 'Possible', inquiry);
  const suffix = `; it also uses ${shared}`;
  const { fact, suspicion } = difference;
  return {
    ...difference,
    fact: fact + suffix,
    isContext: isTimed,
    suspicion: suspicion + suffix,
    timeMs: undefined,
  };
}

/** Finds the services that work with the path through a shared server, such as a queue's consumer, and are down. */
export function neighborFaults(
  neighbors: readonly Neighbor[],
  histories: Histories,
  graph: ObjectGraph,
): Fault[] {
  return neighbors.flatMap(({ runner, shared }): Fault[] => {
    if (!isKind(runner, Job) || runner.spec.type === 'Batch') return [];
    const workload = workloadOf(runner, graph);
    const [last] = histories.get(idKey(idOf(workload))) ?? [];
    const change = last?.before && graph.nowMs - last.timeMs < buildUpMs ? last : undefined;
    const health = graph.health(runner);
    if (!isProblem(health) && !(health?.state === 'Suspended' && change)) return [];
    const { cause, program } = tracerOf(graph)(runner);
    if (!cause) return [];
    const error = program && tellingLine(graph.logOf(program));
    const clauses = [
      cause.message,
      ...(change ? [changeClause(change, graph.nowMs)] : []),
      ...(error ? [`its log says '${error}'`] : []),
    ];
    return [
      {
        reason: cause.reason,
        message: `${referenceTo(idOf(workload))}, which also uses ${shared}, is ${health?.state}: ${clauses.join('; ')}`,
        certainty: 'Suspected',
        at: runner,
        origin: idOf(workload),
        inspect: new Remedies(workload, graph).run('Show why', 'why'),
      },
    ];
  });
}

interface Mixture {
  service: Service;
  /** The workload that was created last. */
  newcomer: KubeObject;
  text: string;
}

/** Finds the Services on the path that send requests to different programs. A canary is not one of those. */
export function mixturesOf(subject: Subject, graph: ObjectGraph): Mixture[] {
  return [...new Set(targetsOnPath(subject, graph))].flatMap((service): Mixture[] => {
    if (!isKind(service, Service)) return [];
    const ready = backendsOf({ target: service }, graph).filter(
      (task) => isServing(task) && controllerOf(task),
    );
    const groups = [...Map.groupBy(ready, (task) => workloadOf(task, graph))].sort(([left], [right]) =>
      newestFirst(right, left),
    );
    const [newcomer] = groups.at(-1) ?? [];
    if (!newcomer || groups.length < 2) return [];
    const parts = groups.map(
      ([workload, tasks]) => `${referenceTo(idOf(workload))} (${counted(tasks.length, 'task')})`,
    );
    const since = age(newcomer.metadata.creationTimestamp, graph.nowMs);
    const text = `the selector ${labelsText(service.spec.selector ?? {})} of Service ${service.metadata.name} matches the labels of ${groups.length} workloads, which share its requests: ${parts.slice(-4).join(' and ')}; ${referenceTo(idOf(newcomer))} was created ${since} ago`;
    return [{ service, newcomer, text }];
  });
}

/** Workloads that were created together, or long ago, share their Service on purpose. */
function isIntruder({ service, newcomer }: Mixture, graph: ObjectGraph): boolean {
  return createdMs(newcomer) > createdMs(service) + promptMs && graph.nowMs - createdMs(newcomer) < recentMs;
}

const listLabels = (service: Service, graph: ObjectGraph) =>
  new Remedies(service, graph).inNamespace(
    'List the tasks that the Service selects',
    ...['get', 'tasks', '--show-labels', '-l', labelsText(service.spec.selector ?? {})],
  );

export function mixtureFaults(mixtures: readonly Mixture[], graph: ObjectGraph): Fault[] {
  return mixtures
    .filter((each) => isIntruder(each, graph))
    .map(({ service, newcomer, text }) => ({
      reason: 'MixedWorkloads',
      message: text,
      certainty: 'Suspected',
      at: service,
      origin: idOf(newcomer),
      inspect: listLabels(service, graph),
    }));
}

export function mixtureDifferences(mixtures: readonly Mixture[], { failure, graph }: Inquiry): Difference[] {
  const { onsetMs, implicated, measured } = failure;
  return mixtures
    .filter(({ text }) => text !== measured?.message)
    .map((mixture) => {
      const { service, newcomer, text } = mixture;
      const timeMs = createdMs(newcomer);
      const isTimed = timeMs - clockSkewMs <= onsetMs && onsetMs <= timeMs + indirectMs;
      const isPointedTo = implicated?.target === service && isIntruder(mixture, graph);
      const tie = isTimed || isPointedTo ? 'Timing' : 'Possible';
      const inspect = listLabels(service, graph);
      return { tie, origin: idOf(newcomer), fact: text, isContext: true, suspicion: text, timeMs, inspect };
    });
}
