/** Formats a diagnosis and the list of problems. A diagnosis starts with the cause and ends with the best command. */

import { isProblem } from '../../api/meta/health.ts';
import { someNames } from '../../lib/name-list.ts';
import { counted } from '../../lib/plural.ts';
import { age } from '../../lib/terminal/age.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { Details } from '../../operations/why/details.ts';
import {
  type ChainLink,
  type Diagnosis,
  type ObjectId,
  type Problem,
  referenceTo,
} from '../../operations/why/diagnosis.ts';
import { isSuccessfulRequest, tellingLine } from '../../operations/why/log-errors.ts';
import type { ProblemList } from '../../operations/why/problems.ts';
import { detailsText } from './details-text.ts';

const maxProblems = 30;
const maxAffected = 5;

export function diagnosisText(diagnosis: Diagnosis, details: readonly Details[], nowMs: number): string {
  const { chain, evidence, remedies } = diagnosis;
  const sections = [
    summaryLines(diagnosis, nowMs).join('\n'),
    chain.length > 1 ? formatTable(chain.map(chainRow)) : '',
    ...details.map((each) => detailsText(each, diagnosis.cause ?? '', nowMs)),
    // Skip a first log that has only one line, because the summary has already shown that line.
    ...evidence
      .filter(({ type, lines }, at) => type !== 'Log' || at > 0 || lines.length > 1)
      .map(({ title, lines }) => [`${title}:`, ...lines].join('\n  ')),
    remedies
      .toReversed()
      .map(({ description, command }) => `${description}:\n  ${command}`)
      .join('\n'),
  ];
  return `${sections
    .map((section) => section.trimEnd())
    .filter(Boolean)
    .join('\n\n')}\n`;
}

function summaryLines(
  { object, health, cause, evidence, suspects, unknown }: Diagnosis,
  nowMs: number,
): string[] {
  const state = `${referenceTo(object)} ${stateText({ object, health }, nowMs)}`;
  const suspicions = suspects.map(({ message }) => `Suspected: ${message}`);
  if (cause === undefined) return [health?.message ? `${state}: ${health.message}` : state, ...suspicions];
  const log = evidence.find(({ type }) => type === 'Log')?.lines ?? [];
  // Without an error, the telling line is the last one, and a request that succeeded explains nothing.
  const telling = tellingLine(log.filter((line) => !isSuccessfulRequest(line)));
  return [
    state,
    `${health?.state === 'Healthy' ? 'Warning' : 'Cause'}: ${cause}`,
    ...(telling ? [`Log: ${telling}`] : []),
    ...(unknown ? [`Not known: ${unknown}`] : []),
    ...suspicions,
  ];
}

function stateText({ health }: ChainLink, nowMs: number): string {
  if (!health) return 'exists, and reports no health';
  return `is ${health.state}${health.since && isProblem(health) ? ` (for ${age(health.since, nowMs)})` : ''}`;
}

function chainRow({ object, health }: ChainLink, at: number): string[] {
  return [`${at === 0 ? '  ' : '->'} ${referenceTo(object)}`, health?.state ?? '', health?.reason ?? ''];
}

export function problemsText(
  { problems, namespace, controllersDownSince }: ProblemList,
  nowMs: number,
  place: string = namespace === undefined ? 'the cluster' : `namespace ${namespace}`,
): string {
  const { length } = problems;
  if (length === 0 && controllersDownSince)
    return `The state of ${place} is unknown, because the controllers are down.\n`;
  if (length === 0) return `No problems found in ${place}.\n`;
  const sections = [
    `${counted(length, 'problem')} in ${place}`,
    ...problems.slice(0, maxProblems).map((problem) => problemText(problem, namespace, nowMs)),
    ...(length > maxProblems ? [`and ${length - maxProblems} more; -o json lists all`] : []),
  ];
  return `${sections.join('\n\n')}\n`;
}

function problemText(problem: Problem, namespace: string | undefined, nowMs: number): string {
  const { object, cause, certainty, affected, remedies } = problem;
  const names = affected.map((link) => nameOf(link.object, object.namespace ?? namespace));
  return [
    `${nameOf(object, namespace)} ${stateText(problem, nowMs)}`,
    `Cause: ${cause}`,
    ...(certainty && certainty !== 'Known'
      ? [`Certainty: the root cause is ${certainty.toLowerCase()}`]
      : []),
    ...(names.length > 0 ? [`Affects: ${someNames(names, maxAffected)}`] : []),
    ...remedies.slice(-1).map(({ command }) => `Details: ${command}`),
  ].join('\n  ');
}

function nameOf(object: ObjectId, knownNamespace: string | undefined): string {
  const { namespace = knownNamespace } = object;
  return `${referenceTo(object)}${namespace === knownNamespace ? '' : ` in ${namespace}`}`;
}
