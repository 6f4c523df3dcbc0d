/** Combines a traced cause with the recent changes: what is known, what is suspected, and what would help. */

import { X509Certificate } from 'node:crypto';
import { isKind } from '../../api/kinds/health/related.ts';
import { Ingress, type Job, Node, type Secret, Task } from '../../api/kinds/resources.ts';
import { isProblem } from '../../api/meta/health.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { certificateIn, isValidFor } from '../../controllers/networking/ingress/certificate.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { age } from '../../lib/terminal/age.ts';
import type { Cause } from './causes/finding.ts';
import { Remedies, templateRemedies, workloadOf } from './causes/remedies.ts';
import type { Trace } from './causes/trace.ts';
import { provenChanges } from './changes/counterfactual.ts';
import { configOf, type Failure, failureOf, objectsInReach, serverTasks } from './changes/failure.ts';
import {
  changesAtOnset,
  type Inquiry,
  isInErrors,
  isSubstantial,
  lastStartMs,
  removalsAtOnset,
  runAtOnset,
  unreadChange,
} from './changes/onset.ts';
import { changeClause, type RecentChange, readDeleted, readHistories } from './changes/recent-changes.ts';
import { restartOf, revertOf, withClientRestarts } from './changes/reverts.ts';
import { clientText, policyReason } from './dependencies/connection-checks.ts';
import { basisText, decodedData, targetText } from './dependencies/connections.ts';
import {
  type Certainty,
  idKey,
  idOf,
  type ObjectId,
  type Remedy,
  referenceTo,
  type Suspect,
} from './diagnosis.ts';
import type { Investigation } from './investigation.ts';
import { isNetworkError } from './log-errors.ts';

/** What lies behind the traced cause. */
interface Explanation {
  certainty: Certainty;
  /** Facts that complement the cause. */
  clauses?: string[];
  origin?: ObjectId | undefined;
  /** The changes with which the failure began. */
  changes?: RecentChange[];
  /** Replaces the cause's own fix. */
  fix?: Remedy | undefined;
  inspect?: Remedy | undefined;
  /** What is suspected of `origin`, and why. */
  suspicion?: string | undefined;
}

export interface Conclusion {
  failure: Failure;
  /** States only facts. */
  message: string;
  certainty: Certainty;
  origin: ObjectId;
  changes: RecentChange[];
  suspects: Suspect[];
  fix: Remedy | undefined;
  inspect: Remedy | undefined;
}

/** The causes that the deletion of a workload or a policy can produce. */
const deletionReasons = ['NoMatchingTasks', policyReason];
const maxSuspects = 3;
/** How long before a failure a change is worth mentioning if nothing explains the failure. */
const suspectMs = 3600_000;

export async function conclude(
  trace: Trace & { cause: Cause },
  investigation: Investigation,
): Promise<Conclusion> {
  const { namespace } = trace.cause.subject ?? trace.chain.at(-1)!.metadata;
  const inReach = await investigation.evaluate((graph) => objectsInReach(failureOf(trace, graph), graph));
  const near = await readHistories(inReach, investigation);
  const hasDeletion = [...near.values()].some(([last]) => last && !last.after);
  const deleted =
    namespace !== undefined && (hasDeletion || deletionReasons.includes(trace.cause.reason))
      ? await investigation.optional('the timeline', readDeleted(namespace, investigation))
      : undefined;
  const histories = new Map([...near, ...(await readHistories(deleted ?? [], investigation))]);
  return investigation.evaluate((graph) =>
    conclusionOf({ failure: failureOf(trace, graph), histories, graph }),
  );
}

function conclusionOf(inquiry: Inquiry): Conclusion {
  const { failure, graph } = inquiry;
  const { cause, context, root, isSuspected, clients } = failure;
  const {
    certainty,
    clauses = [],
    origin = idOf(workloadOf(root, graph)),
    changes = [],
    fix = cause.fix,
    inspect = cause.inspect,
    suspicion,
  } = explain(inquiry);
  const doubt = isSuspected
    ? 'this fault is the likely cause, but no log line confirms that it affects the client'
    : undefined;
  const suspects = [
    ...[suspicion, doubt].flatMap((message) => (message ? { object: origin, message } : [])),
    ...(changes.length === 0 ? otherSuspects(inquiry, certainty) : []),
  ];
  const waiting = clients.filter(
    (task) =>
      idKey(idOf(workloadOf(task, graph))) !== idKey(origin) && !(cause.isSymptom && task === failure.task),
  );
  return {
    failure,
    message: [context ? `${context}: ${cause.message}` : cause.message, ...clauses].join('; '),
    certainty: certainty === 'Known' && isSuspected ? 'Suspected' : certainty,
    origin,
    changes,
    suspects,
    fix: fix && withClientRestarts(fix, waiting, graph),
    inspect,
  };
}

/** Tries the explanations in the order of their strength. */
function explain(inquiry: Inquiry): Explanation {
  const { failure, histories, graph } = inquiry;
  const { cause, errors, implicated } = failure;
  const proven = [...provenChanges(failure, histories, graph), ...certificateChanges(inquiry)];
  const timed = changesAtOnset(inquiry);
  const revisionOf = (changes: RecentChange[]): number =>
    Math.max(...changes.map(({ edit }) => edit.revision));
  // A Service that was deleted long ago is not to blame if a later release began to use it.
  const isSuperseded =
    revisionOf(timed.filter((each) => isInErrors(each, [cause.message]))) > revisionOf(proven);
  if (proven.length > 0 && !isSuperseded)
    return { ...byChanges(proven, inquiry), fix: revertOf(proven, graph) };
  if (!cause.isSymptom) {
    // A restart exposes a missing object or a policy, but reverting it removes neither.
    const own = timed.filter(
      (each) =>
        !cause.subject ||
        isInErrors(each, [cause.message, ...errors]) ||
        each.fields.some(({ path }) => /\.labels|\.hostNetwork/.test(path)) ||
        /Listening|Loopback/.test(cause.reason),
    );
    if (own.length > 0) return byChanges(own, inquiry);
    return {
      certainty: 'Known',
      origin: failure.program && cause.reason === 'ServiceNotFound' ? undefined : cause.subject,
    };
  }
  if (timed.some((change) => isInErrors(change, errors))) return byChanges(timed, inquiry);
  const removals = removalsAtOnset(inquiry);
  if (revisionOf(removals) > revisionOf(timed)) return byTiming(removals, inquiry);
  const restart = byStaleTask(inquiry);
  if (restart) return restart;
  const run = runAtOnset(inquiry);
  const isAfterChanges = timed.every(
    ({ timeMs }) => timeMs <= Date.parse(run?.metadata.creationTimestamp ?? ''),
  );
  if (run && (timed.length === 0 || implicated?.echo || (implicated && isAfterChanges)))
    return byRun(run, inquiry);
  if (timed.length === 0) return byServer(inquiry) ?? { certainty: 'Unknown' };
  return byTiming(timed, inquiry);
}

function byTiming(changes: RecentChange[], inquiry: Inquiry): Explanation {
  const suspicion = `the change to ${changes.map(({ object }) => referenceTo(object)).join(' and ')}, because the failure began when it took effect`;
  return { ...byChanges(changes, inquiry), certainty: 'Suspected', suspicion };
}

function byChanges(changes: RecentChange[], { failure: { cause, root }, graph }: Inquiry): Explanation {
  const isFrozen = ({ object, after }: RecentChange): boolean =>
    after !== undefined &&
    idKey(object) === idKey(idOf(workloadOf(root, graph))) &&
    !templateRemedies(root, graph);
  const hasEnded = graph.health(workloadOf(root, graph))?.state === 'Failed';
  const revert = hasEnded || changes.some(isFrozen) ? undefined : revertOf(changes, graph);
  return {
    certainty: 'Known',
    clauses: [`this began after ${changes.map((each) => changeClause(each, graph.nowMs)).join(' and ')}`],
    origin: changes[0]?.object,
    changes,
    // The former version is known to have worked, while the cause's own fix is an estimate.
    fix: revert ?? cause.fix,
  };
}

/** A certificate takes effect at once, so the last change to a Secret that is now unusable is what broke it. */
function certificateChanges({ failure: { root, cause }, histories, graph }: Inquiry): RecentChange[] {
  if (!isKind(root, Ingress) || !['BadCertificate', 'CertificateExpired'].includes(cause.reason)) return [];
  return configOf(root)
    .flatMap((id) => histories.get(idKey(id))?.slice(0, 1) ?? [])
    .filter(({ before }) => before && hasValidCertificate(before, graph.nowMs))
    .filter(({ after }) => !after || !hasValidCertificate(after, graph.nowMs) || !servesHosts(after, root));
}

function servesHosts(secret: KubeObject, { spec }: Ingress): boolean {
  const read = certificateIn(secret as Secret);
  const uses = spec?.tls?.filter(({ secretName }) => secretName === secret.metadata.name) ?? [];
  const hosts = uses.flatMap((use) => use.hosts ?? []);
  return !('problem' in read) && hosts.every((host) => isValidFor(read.certificate, host));
}

/** Explains a failure whose cause is gone, or corrected, but whose task has not started since. */
function byStaleTask(inquiry: Inquiry): Explanation | undefined {
  const { graph, failure } = inquiry;
  const { task, implicated, errors } = failure;
  if (!task) return undefined;
  const common = { certainty: 'Suspected' as const, fix: restartOf(task, graph) };
  const unread = unreadChange(inquiry);
  if (unread)
    return {
      ...common,
      clauses: [`${changeClause(unread, graph.nowMs)}, after the task started`],
      origin: unread.object,
      suspicion: 'the task still uses the former value',
    };
  const [server] = serverTasks(implicated ? [implicated] : [], graph);
  const { state, since = '' } = (server && graph.health(server)) ?? {};
  const wasDownAtOnset = server && Date.parse(since) > Math.max(lastStartMs(task), failure.onsetMs);
  if (
    !wasDownAtOnset ||
    state !== 'Healthy' ||
    !isNetworkError(errors[0] ?? '') ||
    changesAtOnset(inquiry).length > 0
  )
    return undefined;
  return {
    ...common,
    clauses: [`${targetText(implicated!)} has been ready for only ${age(since, graph.nowMs)}`],
    origin: idOf(workloadOf(server, graph)),
    suspicion: `the task has not reconnected since ${targetText(implicated!)} was down`,
  };
}

function byRun(run: Job, inquiry: Inquiry): Explanation {
  const { failure, graph } = inquiry;
  const origin = idOf(workloadOf(run, graph));
  const server = failure.implicated ? targetText(failure.implicated) : 'a dependency';
  return {
    certainty: 'Suspected',
    clauses: [...(byServer(inquiry)?.clauses ?? []), `this began when ${referenceTo(origin)} ran`],
    origin,
    suspicion: `${referenceTo(origin)} changed or locked data in ${server}, which an undo cannot revert`,
    inspect: new Remedies(run, graph).run('See what the job did', 'logs'),
  };
}

/** Points to a dependency that the log blames, although its objects show nothing wrong. */
function byServer({ failure: { implicated, errors }, graph }: Inquiry): Explanation | undefined {
  if (!implicated) return undefined;
  const name = `${targetText(implicated)} (${basisText(implicated)})`;
  const [server] = serverTasks([implicated], graph);
  const clauses = [
    implicated.echo ? `its dependency ${name} logs the same error` : `its log names its dependency ${name}`,
  ];
  if (!server) return { certainty: 'Suspected', clauses, suspicion: `${name} fails; Gantry cannot check it` };
  const origin = idOf(workloadOf(server, graph));
  const behavior =
    !implicated.echo && isNetworkError(errors[0] ?? '') ? 'does not respond to' : 'rejects the requests of';
  return {
    certainty: 'Suspected',
    clauses,
    origin,
    suspicion: `${referenceTo(origin)} is ready, but ${behavior} ${clientText(implicated, graph)}`,
    inspect: new Remedies(server, graph).run("Read the dependency's log", 'logs'),
  };
}

/** Lists the faults and changes that can reach the failure, although nothing ties them to it. */
function otherSuspects({ failure, histories, graph }: Inquiry, certainty: Certainty): Suspect[] {
  const { dependencies, onsetMs, root } = failure;
  const isUnexplained = certainty === 'Unknown';
  const faults = (isUnexplained ? dependencies : []).flatMap((each): Suspect[] =>
    each.fault
      ? [
          {
            object: idOf(each.target ?? workloadOf(each.from, graph)),
            message: `${targetText(each)} (${basisText(each)}) ${each.fault.summary}, but the log does not name it`,
          },
        ]
      : [],
  );
  const isUnplaced = isKind(root, Task) && isProblem(graph.health(root));
  const changes = [...histories.values()]
    .flatMap(
      (history) =>
        history.find((each) => (isSubstantial(each) || !each.after) && each.timeMs <= onsetMs) ?? [],
    )
    .filter(
      ({ object, timeMs }) =>
        timeMs > onsetMs - suspectMs && (isUnexplained || (isUnplaced && object.kind === Node.kind)),
    )
    .sort((left, right) => right.edit.revision - left.edit.revision)
    .map((each) => ({
      object: each.object,
      message: `${changeClause(each, graph.nowMs)}, but nothing shows that the failure began with it`,
    }));
  return [...faults, ...changes].slice(0, maxSuspects);
}

function hasValidCertificate(secret: KubeObject, nowMs: number): boolean {
  const certificate = tryOrUndefined(() => new X509Certificate(decodedData(secret)['tls.crt'] ?? ''));
  return certificate !== undefined && Date.parse(certificate.validTo) > nowMs;
}
