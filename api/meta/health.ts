/**
 * The health states that all kinds share. `healthOf` in api/kinds/health derives one for any object, and
 * every view of the cluster presents that result (design 0082).
 */
import type { Condition } from './conditions.ts';

/** The health states, worst first. */
export const healthStates = [
  'Unavailable',
  'Failed',
  'Degraded',
  'Unknown',
  'Progressing',
  'Suspended',
  'Healthy',
  'Complete',
] as const;
export type HealthState = (typeof healthStates)[number];

export interface Health {
  state: HealthState;
  /** The cause as one CamelCase word, such as OOMKilled. */
  reason: string;
  /** Plain text that may quote the user's programs. Empty if the reason says it all. */
  message: string;
  /** When the state began, in RFC 3339 format, if that is known. */
  since?: string;
}

/**
 * How long a scheduler, queue or Gateway may ignore an object that names it. After that time, the scheduler, queue
 * or Gateway probably does not exist.
 */
export const unprocessedGraceMs = 30_000;

/** Returns whether the object needs attention. */
export function isProblem(health: Pick<Health, 'state'> | undefined): boolean {
  return health?.state === 'Unavailable' || health?.state === 'Failed' || health?.state === 'Degraded';
}

/** Returns whether the state needs no explanation. */
export function isWorking({ state }: Health): boolean {
  return state === 'Healthy' || state === 'Complete';
}

export function worstFirst(left: Pick<Health, 'state'>, right: Pick<Health, 'state'>): number {
  return healthStates.indexOf(left.state) - healthStates.indexOf(right.state);
}

export function health(state: HealthState, reason: string, message = ''): Health {
  return { state, reason, message };
}

export function withSince(known: Health, since: string | undefined): Health {
  return since === undefined ? known : { ...known, since };
}

/** Returns the given state with the reason, message and time of a condition. */
export function fromCondition(state: HealthState, condition: Condition): Health {
  const { type, status, reason, message, lastTransitionTime } = condition;
  return withSince(
    health(state, reason || (status === 'True' ? type : `Not${type}`), message),
    lastTransitionTime,
  );
}

/** Formats the cause on one line, such as `OOMKilled: container app exceeded its memory limit`. */
export function causeText({ reason, message }: Pick<Health, 'reason' | 'message'>): string {
  return message === '' ? reason : `${reason}: ${oneLine(message)}`;
}

/** Returns the WHY column of a table. It is empty for an object that works. */
export function whyCell(known: Health | undefined): string {
  return !known || isWorking(known) ? '' : oneLine(known.message);
}

function oneLine(text: string): string {
  return text.replace(/\s+/g, ' ').trim();
}
