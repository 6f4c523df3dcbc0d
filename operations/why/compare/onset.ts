/**
 * Finds the changes with which a task's failure began. A change qualifies if the workload worked before it, and
 * has not worked since the change reached its tasks. Pure functions.
 */
import { healthOf } from '../../../api/kinds/health/health.ts';
import { restartedAtAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import { type Job, Task } from '../../../api/kinds/resources.ts';
import { containerStatusesOf } from '../../../api/kinds/tasks/container-health.ts';
import { isServing } from '../../../api/kinds/tasks/task-phase.ts';
import { effectiveLimit } from '../../../api/kinds/tasks/task-resources.ts';
import { type Setting, settingsOf } from '../../../api/kinds/tasks/task-settings.ts';
import { isProblem } from '../../../api/meta/health.ts';
import type { AnyObject, KubeObject } from '../../../api/meta/object-meta.ts';
import { wholeUnits } from '../../../api/meta/quantity.ts';
import { isJsonObject, sameJson } from '../../../lib/json.ts';
import type { Change } from '../../objects/object-changes.ts';
import { workloadOf } from '../causes/remedies.ts';
import { failingContainer, isSameVersion, otherVersionServes } from '../causes/tasks.ts';
import { decodedData, jobOf, serversOf } from '../dependencies/connections.ts';
import { idKey, idOf } from '../diagnosis.ts';
import { configOf, serverTasks } from '../failure.ts';
import { mentions } from '../log-errors.ts';
import type { Failure } from '../methods/method.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { deletionsOf } from './counterfactual.ts';
import type { Histories, RecentChange } from './recent-changes.ts';

/** A program that works for longer than this after a change has not failed because of it, as far as timing can tell. */
export const promptMs = 25_000;
/** How long a change can take to show in a client's probes, or to reach a mounted file. */
export const indirectMs = 90_000;
const rolloutMs = 600_000;
export const clockSkewMs = 2000;

/** The fields that decide a failure of each reason directly. */
const decidingFields: [reason: RegExp, fields: RegExp][] = [
  [/CPUStarvation/, /\.resources\.\w+\.cpu/],
  [/Evicted/, /ephemeral-storage|sizeLimit/],
  [/FailedMount/, /\.volume/],
  [/Image/, /\.image/],
  [/LivenessProbe/, /\.livenessProbe/],
  [/StartupProbe/, /\.startupProbe/],
  [
    /Unschedulable|NotScheduled|HostPort/,
    /\.(resources|node|affinity|tolerations|topology|ports|hostNetwork|volumes|scheduler|runtimeClass|priority)|^spec\.replicas/,
  ],
  [/FailedCreate/, /^spec\.(template\.spec|replicas)/],
  [/ScaledToZero|Suspended/, /^spec\.(replicas|suspend)/],
  [/DnsNotUsed/, /\.dns/],
];
/** Any part of a release can cause these failures. It merely exposes others, such as a lack of nodes. */
const templateFailures = /OOMKilled|ContainerCannotRun|CreateContainer|NotFound|PortInUse/;

/** The tasks that were ready before the first, and before the last, of the changes and stops that led up to the failure. */
export type FormerTasks = Record<'first' | 'last', readonly Task[]>;

export interface Inquiry {
  failure: Failure;
  histories: Histories;
  former: FormerTasks;
  graph: ObjectGraph;
}

/** Returns the changes to the failing workload and its settings, or else those to a dependency. */
export function changesAtOnset(inquiry: Inquiry): RecentChange[] {
  const { failure, histories, graph } = inquiry;
  const { task, root, cause, implicated, dependencies, program } = failure;
  const edits = sinceItWorked(
    histories.get(idKey(idOf(workloadOf(task ?? root, graph)))) ?? [],
    cause.reason,
  );
  // A task that is only starting or stopping has not failed.
  if (task && !failure.measured && !isProblem(graph.health(task)) && !isProblem(graph.health(root)))
    return [];
  const decisive = edits.findLast((edit) => isDecisive(edit, inquiry));
  if (decisive) return [decisive];
  if (!task || !(program || templateFailures.test(cause.reason))) return [];
  const release = edits.findLast((edit) => isRelease(edit) && !isRevert(edit, histories));
  const own = [
    ...(release && !workedForAWhile(release, histories) && failedOnArrival(release, task, inquiry)
      ? [release]
      : []),
    ...(program || cause.reason === 'OOMKilled' ? settingChanges(task, inquiry) : []).filter((each) =>
      brokeTask(each, task, inquiry),
    ),
  ];
  const ofServers = serverTasks(implicated ? [implicated] : dependencies, graph).flatMap((server) =>
    serverChanges(server, inquiry),
  );
  const all = [...new Set([...own, ...ofServers])];
  const logged = all.filter((change) => isInErrors(change, failure.errors));
  if (logged.length > 0) return logged;
  const latest = Math.max(...all.map(({ edit }) => edit.revision));
  return own.some(({ edit }) => edit.revision === latest)
    ? own
    : all.filter(({ edit }) => edit.revision === latest);
}

function isDecisive({ before, fields, timeMs }: RecentChange, { failure, graph }: Inquiry): boolean {
  const { cause, task, onsetMs } = failure;
  // A lower limit can go unnoticed until the load rises.
  if (task && cause.reason === 'OOMKilled') {
    const container = failingContainer(task, graph)?.spec;
    const template = (before as Job | undefined)?.spec.template?.spec;
    const former = template?.containers.find(({ name }) => name === container?.name);
    const old = effectiveLimit(template ?? {}, former, 'memory')?.amount;
    const now = effectiveLimit(task.spec, container, 'memory')?.amount;
    return (
      fields.some(({ path }) => path.includes('.resources')) &&
      now !== undefined &&
      (old === undefined || wholeUnits(old) > wholeUnits(now))
    );
  }
  const [, deciding] = decidingFields.find(([reason]) => reason.test(cause.reason)) ?? [];
  const isScaleDown = ({ path, before, after }: Change): boolean =>
    path === 'spec.replicas' && after !== 0 && Number(after) < Number(before);
  if (!fields.some((field) => deciding?.test(field.path) && !isScaleDown(field))) return false;
  if (!task) return !(onsetMs > timeMs + indirectMs);
  // The task must be one that the edit created, and not a later replacement of one that worked.

  const replacedMs = timeMs + (task.spec.terminationGracePeriodSeconds ?? 0) * 1000 + promptMs;
  return (
    createdMs(task) >= timeMs &&
    (otherVersionServes(task, graph) ||
      (createdMs(task) <= replacedMs && !(onsetMs > replacedMs + indirectMs)))
  );
}

/** Returns the edits since the workload last worked, newest first, or none if it is not known to have worked. */
function sinceItWorked(edits: readonly RecentChange[], reason: string): RecentChange[] {
  const since = edits.slice(0, edits.findIndex((edit) => workedBefore(edit, reason)) + 1);
  // An edit to a workload that was already failing is an attempt to repair it.
  return since.filter(
    ({ before, timeMs }, at) =>
      at === since.length - 1 || (before && !isProblem(healthOf(before, { nowMs: timeMs }))),
  );
}

function workedBefore({ before, timeMs }: RecentChange, reason: string): boolean {
  if (!before) return false;
  const { metadata, spec, status } = before as Job;
  const { readyReplicas = 0, replicas, updatedReplicas = replicas, observedGeneration } = status ?? {};
  if (observedGeneration !== metadata.generation || updatedReplicas !== replicas) return false;
  const health = healthOf(before, { nowMs: timeMs });
  // A job stays Degraded for a while after an earlier problem, although all its tasks are ready again.
  const hasRecovered =
    health?.state === 'Degraded' && health.reason !== reason && readyReplicas >= (spec.replicas ?? 1);
  return health?.state === 'Healthy' || hasRecovered;
}

/** Returns whether a field exists only to replace the tasks. */
function isRestart({ path, before, after }: Change): boolean {
  const leaves = (value: unknown, at: string): string[] =>
    isJsonObject(value) ? Object.entries(value).flatMap(([key, each]) => leaves(each, `${at}.${key}`)) : [at];
  return leaves(after ?? before, path).every(
    (leaf) => leaf.endsWith(restartedAtAnnotation) || /\.annotations\..*checksum/.test(leaf),
  );
}

export const isSubstantial = ({ fields }: RecentChange): boolean => !fields.every(isRestart);

export function isRelease({ fields }: RecentChange): boolean {
  return fields.some((field) => field.path.startsWith('spec.template') && !isRestart(field));
}

export const createdMs = ({ metadata }: KubeObject): number => Date.parse(metadata.creationTimestamp ?? '');

/** Returns when a container of the task last started, and so read its variables. */
export function lastStartMs(task: Task): number {
  const starts = containerStatusesOf(task).flatMap(
    ({ state, lastState }) => (state.running ?? state.terminated ?? lastState?.terminated)?.startedAt ?? [],
  );
  return Math.max(createdMs(task), ...starts.map(Date.parse));
}

/** The status keeps only the last two starts, so the creation stands for the first start of a task that has restarted. */
function firstStartMs(task: Task): number {
  const hasRestarted = containerStatusesOf(task).some(({ restartCount }) => restartCount > 0);
  return hasRestarted ? createdMs(task) : lastStartMs(task);
}

/** A later edit replaces the tasks, but its record shows when their failure began. */
function workedForAWhile(release: RecentChange, histories: Histories): boolean {
  const history = histories.get(idKey(release.object)) ?? [];
  const { before, timeMs = 0 } = history[history.indexOf(release) - 1] ?? {};
  if (!before) return false;
  const { replicas, updatedReplicas } = (before as Job).status;
  const { since } = healthOf(before, { nowMs: timeMs }) ?? {};
  return updatedReplicas === replicas && (since ? Date.parse(since) : timeMs) > release.timeMs + 2 * promptMs;
}

/** Returns whether the tasks that were created after the change failed at once. */
function failedOnArrival({ timeMs, object }: RecentChange, task: Task, { failure, graph }: Inquiry): boolean {
  const job = jobOf(task, graph);
  const siblings = job ? graph.tasksOf(job) : [task];

  const reached = siblings.filter((each) => createdMs(each) >= timeMs && isSameVersion(each, task));
  if (!reached.includes(task) || failure.onsetMs < timeMs - clockSkewMs) return false;
  const isSettled = (each: Task): boolean =>
    graph.health(each)?.state === 'Healthy' && lastStartMs(each) + promptMs < graph.nowMs;
  const isHealthy = graph.health(task)?.state === 'Healthy';
  if (!isHealthy && reached.some(isSettled)) return false;
  if (!isHealthy && siblings.some((each) => isServing(each) && !reached.includes(each))) return true;
  const arrivalMs = Math.min(...reached.map(firstStartMs));
  // A release replaces tasks at once, while a setting waits for the next start.
  const isLate = object.kind === workloadOf(task, graph).kind && arrivalMs > timeMs + rolloutMs;
  return !isLate && failure.onsetMs <= arrivalMs + promptMs;
}

/** Returns the task's settings that a change to a ConfigMap or Secret has altered. */
export function alteredSettings({ object, before, after }: RecentChange, { spec }: Task): Setting[] {
  const [old = [], next = []] = [before, after].map((version) =>
    settingsOf(spec, ({ kind, name }) =>
      version && kind === object.kind && name === object.name ? decodedData(version) : undefined,
    ),
  );
  const only = (some: Setting[], others: Setting[]): Setting[] => {
    const known = new Set(others.map(({ name, value }) => `${name}=${value}`));
    return some.filter(({ name, value }) => !known.has(`${name}=${value}`));
  };
  return [...only(next, old), ...only(old, next)];
}

/** Returns whether a change brought back an older value than the one that it replaced. */
function isRevert(change: RecentChange, histories: Histories): boolean {
  const history = histories.get(idKey(change.object)) ?? [];
  const contentOf = (version: AnyObject | undefined): unknown =>
    version?.['data'] ?? (version as Job | undefined)?.spec?.template?.spec;
  const age = (version: AnyObject | undefined): number =>
    history.findLastIndex(({ before }) => before && sameJson(contentOf(before), contentOf(version)));
  return age(change.after) > age(change.before);
}

function lastSettingChanges(task: Task, histories: Histories): RecentChange[] {
  return configOf(task).flatMap(
    (id) =>
      histories
        .get(idKey(id))
        ?.find((each) => each.fields.length > 0 && alteredSettings(each, task).length > 0) ?? [],
  );
}

function settingChanges(task: Task, { histories }: Inquiry): RecentChange[] {
  return lastSettingChanges(task, histories).filter((change) => !isRevert(change, histories));
}

/** Returns whether the task cannot even start, although an earlier one became ready with the same settings. */
function predecessorWorked({ timeMs }: RecentChange, task: Task, { former, graph }: Inquiry): boolean {
  const isPredecessor = ({ metadata, spec }: Task): boolean =>
    spec.job === task.spec.job && !graph.list(Task, task).some((each) => each.metadata.uid === metadata.uid);
  return (
    !isServing(task) &&
    [...former.first, ...former.last].some((each) => createdMs(each) >= timeMs && isPredecessor(each))
  );
}

function brokeTask(change: RecentChange, task: Task, inquiry: Inquiry): boolean {
  const { failure, histories, graph } = inquiry;
  const { timeMs } = change;
  const later = (histories.get(idKey(idOf(workloadOf(task, graph)))) ?? []).filter(
    ({ edit }) => edit.revision > change.edit.revision,
  );
  const rollout = later.findLastIndex(({ fields }) =>
    fields.some(({ path }) => path.startsWith('spec.template')),
  );
  const hasWorkedWithIt = later
    .slice(0, Math.max(0, rollout))
    .some((edit) => workedBefore(edit, failure.cause.reason));
  if (hasWorkedWithIt || failure.onsetMs < timeMs - clockSkewMs) return false;
  const isLogged = isInErrors(change, failure.errors);
  if (createdMs(task) >= timeMs) {
    if (failure.onsetMs > firstStartMs(task) + indirectMs || predecessorWorked(change, task, inquiry))
      return false;
    return isLogged || failedOnArrival(change, task, inquiry);
  }
  const isMounted = alteredSettings(change, task).some(({ type }) => type === 'file');
  // A variable cannot have caused the first crash of an older task, but it can keep the task from starting again.
  return isMounted
    ? isLogged || failure.onsetMs <= timeMs + indirectMs
    : isLogged && lastStartMs(task) >= timeMs;
}

/** Returns the changes with which a dependency restarted just before its client failed. */
function serverChanges(server: Task, inquiry: Inquiry): RecentChange[] {
  const { failure, histories, graph } = inquiry;
  const startMs = lastStartMs(server);
  const edits = sinceItWorked(histories.get(idKey(idOf(workloadOf(server, graph)))) ?? [], '');

  const releases = edits
    .filter(isRelease)
    .slice(-1)
    .filter((release) => !isRevert(release, histories));
  return [...releases, ...settingChanges(server, inquiry)].filter(
    ({ timeMs }) =>
      timeMs <= startMs &&
      startMs <= timeMs + rolloutMs &&
      timeMs - clockSkewMs <= failure.onsetMs &&
      failure.onsetMs <= startMs + (failure.implicated ? indirectMs : promptMs),
  );
}

/** Returns whether an error quotes a changed setting's name or new value, or is about a credential that changed. */
export function isInErrors(
  { before, after, fields }: Pick<RecentChange, 'before' | 'after' | 'fields'>,
  errors: readonly string[],
): boolean {
  const text = errors.slice(0, 2).join('\n');
  const [old = {}, next = {}] = [before, after].map((version) => version && decodedData(version));
  const wordsOf = (value: unknown): string[] =>
    (
      JSON.stringify(value)
        ?.replaceAll('\\n', ' ')
        .match(/[\w.-]{3,}(?![\w.-]*":)/g) ?? []
    ).slice(0, 500);
  const passwordOf = (value: unknown): string | undefined =>
    /:\/\/[^:/]{0,200}:(\S{1,200})@/.exec(`${value}`)?.[1];
  return fields.some((field) => {
    const [, key] = /^data\.(.*)/.exec(field.path) ?? [];
    const [from, to] = key ? [old[key], next[key]] : [field.before, field.after];
    const name = key ?? /\.env\.(\w+)/.exec(field.path)?.[1];
    const known = new Set(wordsOf(from));
    const added = field.path.endsWith('.env') ? Object.keys(to ?? from ?? {}) : [];
    const terms = [name ?? added, wordsOf(to).filter((word) => !known.has(word))].flat();
    const isCredential =
      terms.some((term) => /pass|pwd|token|api_?key|auth/i.test(term)) || passwordOf(from) !== passwordOf(to);
    return (
      (isCredential && /passw|wrongpass|auth|credential|access denied|\b401\b/i.test(text)) ||
      terms.some((term) => mentions(text, term))
    );
  });
}

/** Returns the changes that deleted or stopped a dependency just before the failure, even if no log names it. */
export function removalsAtOnset({ failure, histories, graph }: Inquiry): RecentChange[] {
  const { dependencies, implicated, onsetMs } = failure;
  const stopOf = (job: Job): RecentChange[] =>
    (histories.get(idKey(idOf(workloadOf(job, graph)))) ?? [])
      .filter(({ fields }) => fields.some(({ path }) => /^spec\.(replicas|suspend)$/.test(path)))
      .slice(0, 1);
  return (implicated ? [] : dependencies)
    .filter(({ fault }) => fault)
    .map((each) =>
      each.missing
        ? deletionsOf(each.missing, histories, graph)
        : serversOf(each, graph)
            .filter((job) => graph.health(job)?.state === 'Suspended')
            .flatMap(stopOf),
    )
    .filter((changes) =>
      changes.some(({ timeMs }) => timeMs - clockSkewMs <= onsetMs && onsetMs <= timeMs + indirectMs),
    )
    .flat();
}
