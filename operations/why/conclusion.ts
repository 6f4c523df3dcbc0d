/** Measures, ranks the faults, asks what led to the first one, and states the result (design 0084). */
import { PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import type { Health } from '../../api/meta/health.ts';
import { withoutOldCredentials } from './advice-guard.ts';
import { workloadOf } from './causes/remedies.ts';
import type { Trace } from './causes/trace.ts';
import { withClientRestarts } from './compare/reverts.ts';
import {
  type Certainty,
  type Evidence,
  idKey,
  idOf,
  type ObjectId,
  type Remedy,
  type Suspect,
} from './diagnosis.ts';
import { failureOf } from './failure.ts';
import type { Investigation } from './investigation.ts';
import { measure } from './methods/measure.ts';
import type { Difference, Failure, Fault, Method } from './methods/method.ts';
import { methods as allMethods } from './methods/methods.ts';
import { subjectOf } from './methods/subject.ts';
import type { ObjectGraph } from './object-graph.ts';
import { isAtLeast, type Ranking, rankDifferences, rankFaults } from './ranking.ts';

export interface StatedCause {
  failure: Failure;
  /** States only facts. It is redacted. */
  message: string;
  certainty: Certainty;
  origin: ObjectId;
}

export interface Conclusion {
  /** Unset if nothing was observed to be wrong. */
  cause?: StatedCause | undefined;
  /** Their messages are redacted. */
  suspects: Suspect[];
  /** The evidence for what led to the cause, followed by what the methods measured. */
  evidence: Evidence[];
  fix?: Remedy | undefined;
  inspect?: Remedy | undefined;
}

interface Findings extends Ranking {
  lead: Fault;
  failure: Failure;
  /** Best first. */
  differences: Difference[];
}

const maxSuspects = 3;
const maxContexts = 3;
const unconfirmed = 'this fault is the likely cause, but nothing confirms that it affects the client';

export async function conclude(
  trace: Trace,
  investigation: Investigation,
  methods: readonly Method[] = allMethods,
): Promise<Conclusion> {
  const subject = await investigation.evaluate((graph) => subjectOf(trace, graph));
  const { faults, evidence } = await measure(subject, methods, investigation);
  const ranking = await investigation.evaluate((graph) => rankFaults({ trace, subject, faults }, graph));
  const { lead, traced, others } = ranking;
  const redacted = (suspects: Suspect[]): Suspect[] =>
    suspects.slice(0, maxSuspects).map((each) => ({ ...each, message: investigation.safe(each.message) }));
  if (!lead) return { suspects: redacted(others.map(suspectOf)), evidence };

  const measured = lead === traced ? undefined : lead;
  const failure = await investigation.evaluate((graph) => failureOf(trace, { measured, faults }, graph));
  const explanations = methods.map(({ explain }) =>
    explain ? investigation.optional('what has changed', explain(failure, subject, investigation)) : [],
  );
  const isObserved = !measured || measured.certainty === 'Known';
  // If nothing is known to fail, a change that could merely cause a failure is not worth a suspicion.
  const differences = rankDifferences((await Promise.all(explanations)).flatMap((each) => each ?? [])).filter(
    (each) => isObserved || each.isContext || isAtLeast(each, 'Timing'),
  );
  const findings = { ...ranking, lead, failure, differences };
  const blamed = blamedDifference(findings);
  const message = clausesOf(findings, blamed).map(investigation.safe).join('; ');
  const suspects = redacted(suspectsOf(findings, blamed));
  const origin = originOf(findings, blamed);
  const further = suspects.filter(({ object }) => !isSameObject(object, origin));
  const fixes = await investigation.evaluate((graph) =>
    isObserved ? fixesOf(findings, { blamed, origin }, graph) : [],
  );
  const { fix, instead } = await withoutOldCredentials(fixes, investigation);
  return {
    cause: isObserved ? { failure, message, origin, certainty: certaintyOf(findings, blamed) } : undefined,
    suspects: isObserved ? suspects : [{ object: origin, message }, ...further].slice(0, maxSuspects),
    evidence: [...(blamed?.evidence ?? []), ...evidence],
    fix,
    inspect: instead ?? blamed?.inspect ?? lead.inspect ?? traced?.inspect,
  };
}

/** An object whose requests were observed to fail is not healthy, whatever its status says. */
export function withMeasuredFailure(
  health: Health | undefined,
  cause: StatedCause | undefined,
  safe: (text: string) => string,
): Health | undefined {
  const { measured } = cause?.failure ?? {};
  return measured && health?.state === 'Healthy'
    ? { state: 'Degraded', reason: measured.reason, message: safe(measured.message) }
    : health;
}

const isSameObject = (one: ObjectId, other: ObjectId): boolean => idKey(one) === idKey(other);

/** Timing can explain a symptom. A fault with a known cause needs more, unless its own object has changed. */
function blamedDifference({ lead, differences }: Findings): Difference | undefined {
  return differences.find(
    (each) =>
      isAtLeast(each, 'Named') ||
      (isAtLeast(each, 'Timing') && (lead.isSymptom || isSameObject(each.origin, lead.origin))),
  );
}

/** Goes from the symptom that the user sees to the fault behind it, and then to what led to that fault. */
function clausesOf(findings: Findings, blamed: Difference | undefined): string[] {
  const { traced, lead, differences } = findings;
  const contexts = differences.filter((each) => each.isContext && each !== blamed).slice(0, maxContexts);
  return [
    ...(traced?.isSymptom && traced !== lead ? [traced.message] : []),
    lead.message,
    ...agreeingFaults(findings, blamed).map(({ message }) => message),
    ...[...contexts, blamed ?? []].flat().map(({ fact }) => fact),
  ];
}

/** Returns a second measurement that arrives at the same task as the first, or at the same object as the comparison. */
function agreeingFaults({ traced, lead, others }: Findings, blamed: Difference | undefined): Fault[] {
  const agrees = ({ at, origin, certainty }: Fault): boolean =>
    (certainty === 'Known' && lead !== traced && at.metadata.uid === lead.at.metadata.uid) ||
    (blamed?.tie === 'Timing' && lead.isSymptom === true && isSameObject(origin, blamed.origin));
  return others
    .filter((each) => each !== traced && !each.isRisk && !each.isSymptom && agrees(each))
    .slice(0, 1);
}

function originOf({ lead, failure, differences }: Findings, blamed: Difference | undefined): ObjectId {
  if (blamed) return blamed.origin;
  const { cause, program, measured } = failure;
  if (lead.isSymptom && !measured)
    return (differences.find((each) => each.isContext && each.suspicion) ?? lead).origin;
  // If a program asks for a Service that has never existed, the program is wrong.
  return (program && cause.reason === 'ServiceNotFound' ? undefined : cause.subject) ?? lead.origin;
}

function certaintyOf({ lead, others, differences }: Findings, blamed: Difference | undefined): Certainty {
  if (!lead.isSymptom || (blamed && isAtLeast(blamed, 'Named'))) return lead.certainty;
  const hasSuspect =
    differences.some((each) => each.suspicion && isAtLeast(each, 'Possible')) ||
    others.some(({ isRisk, isSymptom }) => !isRisk && !isSymptom);
  return blamed || hasSuspect ? 'Suspected' : 'Unknown';
}

const suspectOf = ({ origin, message }: Fault): Suspect => ({ object: origin, message });

function suspectsOf(
  { traced, lead, others, differences }: Findings,
  blamed: Difference | undefined,
): Suspect[] {
  const doubt = lead === traced && lead.certainty === 'Suspected';
  const own = doubt ? [{ object: blamed?.origin ?? lead.origin, message: unconfirmed }] : [];
  const faults = (isWanted: (fault: Fault) => unknown): Suspect[] =>
    others.filter((each) => !(each === traced && each.isSymptom) && isWanted(each)).map(suspectOf);
  const isCause = ({ isRisk, isSymptom }: Fault): boolean => !isRisk && !isSymptom;
  if (blamed && isAtLeast(blamed, 'Named'))
    return [...own, ...faults((each) => isCause(each) && each.certainty === 'Known')];
  const tied = (isWanted: (difference: Difference) => boolean): Suspect[] =>
    differences.flatMap((each) =>
      each.suspicion && isWanted(each) ? { object: each.origin, message: each.suspicion } : [],
    );
  const isFullClaim = lead.origin.kind === PersistentVolumeClaim.kind && !lead.isSymptom;
  const all = [
    ...tied((each) => isAtLeast(each, 'Timing')),
    ...own,
    ...faults(isCause),
    ...tied(({ tie }) => tie === 'Possible'),
    ...faults(({ isRisk, isSymptom }) => lead.isSymptom && isSymptom && !isRisk),
    ...faults(({ isRisk, origin }) => isRisk && !(isFullClaim && isSameObject(origin, lead.origin))),
    ...tied(({ tie }) => tie === 'None' && !blamed),
  ];
  return all.filter(({ message }, at) => all.findIndex((each) => each.message === message) === at);
}

/** A former version is known to have worked, so a revert comes before the fault's own fix, which is an estimate. */
function fixesOf(
  { lead, failure }: Findings,
  { blamed, origin }: { blamed: Difference | undefined; origin: ObjectId },
  graph: ObjectGraph,
): Remedy[] {
  const waiting = failure.clients.filter(
    (task) =>
      !isSameObject(idOf(workloadOf(task, graph)), origin) && !(lead.isSymptom && task === failure.task),
  );
  return [blamed?.fix, lead.fix].flatMap((fix) => (fix ? withClientRestarts(fix, waiting, graph) : []));
}
