/**
 * The method Compare: what differs between failing and working replicas, and between now and the last time that it
 * worked (design 0084). This file reads; the comparisons themselves are pure.
 */
import { isKind } from '../../../api/kinds/health/related.ts';
import { Job, type Task } from '../../../api/kinds/resources.ts';
import { counted } from '../../../lib/plural.ts';
import { workloadOf } from '../causes/remedies.ts';
import { policyReason } from '../dependencies/connection-checks.ts';
import { idOf, type ObjectId } from '../diagnosis.ts';
import { configOf, objectsInReach } from '../failure.ts';
import type { Investigation } from '../investigation.ts';
import type { Difference, Failure, Fault, Measurement, Method, Subject } from '../methods/method.ts';
import { targetsOnPath } from '../methods/subject.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { changeDifferences } from './changes.ts';
import { noFormerTasks, readFormerTasks, readMetadataChange } from './former-state.ts';
import { logDifferences, logFaults } from './logs.ts';
import { labelledObjects, metadataDifferences } from './metadata.ts';
import { readNearbyChanges } from './nearby-changes.ts';
import {
  arrivalDifferences,
  mixtureDifferences,
  mixtureFaults,
  mixturesOf,
  type Neighbor,
  neighborFaults,
  neighborsOf,
} from './neighbors.ts';
import { isSubstantial } from './onset.ts';
import { preemptionDifferences, readPreemptions } from './preemptions.ts';
import { changeClause, type Histories, lastDayOf, readDeleted, readHistories } from './recent-changes.ts';
import { replicaDifferences, replicaLines, successorDifferences } from './replicas.ts';
import { serverDifferences } from './servers.ts';
import { configDifferences, splitConfig, startedConfigLines } from './started-config.ts';
import { limitRangeDifferences, limitRangesOf, storedFileDifferences } from './surroundings.ts';
import { arrivedLogs, readLogs } from './timed-logs.ts';
import { readUsage, usageFaults } from './usage.ts';

export const compare: Method = { activity: 'comparing with the time when it worked', measure, explain };

/** The causes that the deletion of a workload or a policy can produce. */
const deletionReasons = ['NoMatchingTasks', policyReason];
const maxListed = 3;
const listedMs = 3600_000;

/** Returns one running task of each neighbor that is a service. */
const serviceTasks = (neighbors: readonly Neighbor[]): Task[] =>
  neighbors.flatMap(({ runner, tasks }) =>
    isKind(runner, Job) && runner.spec.type !== 'Batch' ? tasks.slice(0, 1) : [],
  );

const firstOfEachJob = (tasks: readonly Task[]): Task[] =>
  [
    ...Map.groupBy(
      tasks,
      ({ spec, metadata }) => `${metadata.namespace} ${spec.job ?? metadata.name}`,
    ).values(),
  ].map(([first]) => first!);

function objectsOnPath(subject: Subject, neighbors: readonly Neighbor[], graph: ObjectGraph): ObjectId[] {
  const { tasks, servers } = subject;
  const runners = [...tasks, ...servers, ...neighbors.map(({ runner }) => runner)];
  return [
    ...[...targetsOnPath(subject, graph), ...runners].map((each) => idOf(workloadOf(each, graph))),
    ...runners.flatMap(configOf),
  ];
}

/** Reports the differences that are suspicious without other evidence, because a failure may have no other sign. */
async function measure(
  subject: Subject,
  { investigation, signal, fault, evidence }: Measurement,
): Promise<void> {
  const { cause, tasks, servers } = subject;
  if (tasks.length === 0) return;
  const neighbors = await investigation.evaluate((graph) => neighborsOf(subject, graph));
  const onPath = [...tasks, ...servers];
  const all = [...onPath, ...serviceTasks(neighbors)];
  const report = async (rule: (graph: ObjectGraph) => Fault[]): Promise<void> =>
    (await investigation.evaluate(rule)).forEach(fault);
  const compareObjects = async (): Promise<void> => {
    const ids = await investigation.evaluate((graph) => objectsOnPath(subject, neighbors, graph));
    const histories = await readHistories(ids, investigation);
    if (!cause)
      await report((graph) => [
        ...mixtureFaults(mixturesOf(subject, graph), graph),
        ...neighborFaults(neighbors, histories, graph),
        ...splitConfig(all, histories, graph),
      ]);
    const lines = await investigation.evaluate((graph) => comparisonLines(subject, histories, graph));
    evidence({ type: 'Comparison', title: 'Replicas and recent changes', lines });
  };
  const compareLogs = async (): Promise<void> => {
    const logs = await readLogs(cause ? onPath : all, investigation, signal);
    if (cause) return;
    await report((graph) =>
      all.flatMap((task) => {
        const log = logs.get(task.metadata.uid);
        return log ? logFaults(task, log, graph) : [];
      }),
    );
  };
  const compareUsage = async (task: Task): Promise<void> => {
    const usage = await investigation.optional('the usage history', readUsage(task, investigation, signal));
    if (usage) await report((graph) => usageFaults(task, usage, graph));
  };
  const isOpen = !cause || cause.isSymptom;
  await Promise.all([
    compareObjects(),
    ...(isOpen ? [compareLogs()] : []),
    ...firstOfEachJob(onPath).map(compareUsage),
  ]);
}

function comparisonLines(subject: Subject, histories: Histories, graph: ObjectGraph): string[] {
  const onPath = [...subject.tasks, ...subject.servers];
  const changes = [...histories.values()]
    .flatMap(
      (history) => history.find((each) => isSubstantial(each) && graph.nowMs - each.timeMs < listedMs) ?? [],
    )
    .sort((left, right) => right.edit.revision - left.edit.revision);
  return [
    ...replicaLines(onPath, histories, graph),
    ...mixturesOf(subject, graph).map(({ text }) => text),
    ...firstOfEachJob(onPath).flatMap((task) => startedConfigLines(task, histories, graph.nowMs)),
    ...changes.slice(0, maxListed).map((each) => changeClause(each, graph.nowMs)),
    ...(changes.length === 0
      ? [`no change in the last hour to ${counted(histories.size, 'related object')}`]
      : []),
  ];
}

async function explain(
  failure: Failure,
  subject: Subject,
  investigation: Investigation,
): Promise<Difference[]> {
  const { root, cause, onsetMs, measured } = failure;
  const { namespace } = root.metadata;
  const { neighbors, labelled } = await investigation.evaluate((graph) => ({
    neighbors: neighborsOf(subject, graph),
    labelled: labelledObjects(failure, subject, graph),
  }));
  const recorded = await readChanges(failure, investigation, (graph) => [
    ...objectsOnPath(subject, neighbors, graph),
    ...labelled.map(idOf),
  ]);
  const histories = lastDayOf(recorded, investigation.scope.clock.now());
  const [logs, preemptions = [], former = noFormerTasks, ...metadata] = await Promise.all([
    arrivedLogs(investigation),
    investigation.optional('the events', readPreemptions(failure, investigation)),
    investigation.optional(
      'the earlier tasks',
      readFormerTasks({ namespace, onsetMs, histories }, investigation),
    ),
    ...labelled.map((each) =>
      investigation.optional('the earlier labels', readMetadataChange(each, histories, investigation)),
    ),
  ]);
  const onPath = [...subject.tasks, ...subject.servers];
  return investigation.evaluate((graph) => {
    const inquiry = { failure, histories, former, graph };
    const sinceStart = { ...inquiry, histories: recorded };
    // A program that fails for no visible reason can have many more causes than a fault that the objects show.
    const ofSymptom = (): Difference[] => [
      ...configDifferences(sinceStart, serviceTasks(neighbors)),
      ...storedFileDifferences(inquiry),
      ...mixtureDifferences(mixturesOf(subject, graph), inquiry),
      ...serverDifferences(inquiry),
    ];
    const isAtRunTime =
      cause.isSymptom || measured || /OOMKilled|Full|Evicted|CPU|Degraded/.test(cause.reason);
    return [
      ...changeDifferences(inquiry),
      ...preemptionDifferences(preemptions, inquiry),
      ...limitRangeDifferences(inquiry),
      ...metadataDifferences(
        metadata.flatMap((each) => each ?? []),
        inquiry,
      ),
      ...(cause.isSymptom ? ofSymptom() : []),
      ...(cause.isSymptom || measured
        ? [...logDifferences(logs, inquiry), ...replicaDifferences(onPath, logs, sinceStart)]
        : []),
      ...(isAtRunTime
        ? [
            ...arrivalDifferences(neighbors, inquiry),
            ...successorDifferences(firstOfEachJob(onPath), inquiry),
          ]
        : []),
    ];
  });
}

/** Reads the histories of the objects that can reach the failure, and of those that changed shortly before it. */
async function readChanges(
  failure: Failure,
  investigation: Investigation,
  others: (graph: ObjectGraph) => ObjectId[],
): Promise<Histories> {
  const { cause, root, onsetMs } = failure;
  const { namespace } = cause.subject ?? root.metadata;
  const inReach = await investigation.evaluate((graph) => [
    ...objectsInReach(failure, graph),
    ...limitRangesOf(failure, graph).map(({ range }) => idOf(range)),
    ...others(graph),
  ]);
  const [near, nearby = []] = await Promise.all([
    readHistories(inReach, investigation),
    investigation.optional(
      'the timeline',
      readNearbyChanges({ namespace: root.metadata.namespace, onsetMs }, investigation),
    ),
  ]);
  const hasDeletion = [...near.values()].some(([last]) => last && !last.after);
  const deleted =
    namespace !== undefined && (hasDeletion || deletionReasons.includes(cause.reason))
      ? await investigation.optional('the timeline', readDeleted(namespace, investigation))
      : undefined;
  return new Map([...near, ...(await readHistories([...(deleted ?? []), ...nearby], investigation))]);
}
