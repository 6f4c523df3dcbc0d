/**
 * Withdraws a good state whose evidence is out of date (R13). Pure functions.
 *
 * A status is written only when it changes, so its age proves nothing. Instead, each observer is itself observed:
 * agents check tasks and volumes, the controllers check the agents' Leases, and the API server checks the
 * controllers' Lease.
 */
import { type Health, health, withSince } from '../../meta/health.ts';
import type { AnyObject } from '../../meta/object-meta.ts';

/** The path of the ControllersStatus, which every authenticated user may read. */
export const controllersStatusPath = '/controllers-status';

export interface ControllersStatus {
  /** When the controllers last renewed their Lease, in RFC 3339 format. Unset while they run. */
  controllersDownSince?: string | undefined;
}

export const controllersDownReason = 'ControllersDown';

export function controllersDown(since: string): Health {
  const message = `the controllers have not run since ${since}, so statuses may be out of date; run 'gantry status'`;
  return withSince(health('Unknown', controllersDownReason, message), since);
}

export const reconciling = health(
  'Progressing',
  'Reconciling',
  'the controller has not seen the last change yet',
);

/** Returns whether a status or a condition was written for an earlier spec of the object. */
export function isOutdated(
  { metadata }: AnyObject,
  report: { observedGeneration?: unknown } | undefined,
): boolean {
  const observed = report?.observedGeneration;
  return typeof observed === 'number' && observed < (metadata.generation ?? 0);
}
