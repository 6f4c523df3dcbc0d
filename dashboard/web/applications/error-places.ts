/**
 * Decides where the page of an application shows each error, so that none is repeated. An error spreads from a task to
 * its job, Service, Ingress and application, and each puts `CONTEXT: ` before the message. Pure functions.
 */
import type { ApplicationStatus } from '../../../api/kinds/applications/application-shapes.ts';
import { conditionTypes } from '../../../api/kinds/applications/application-state.ts';
import type { Condition } from '../../../api/meta/conditions.ts';
import { type Health, isProblem } from '../../../api/meta/health.ts';

/** Bounds the comparisons with a message that a user wrote. */
const maxComparedLength = 5000;

/** Returns whether the problem is a release that left no objects to examine, so that its own message says it all. */
export function isExplainedByRelease({ releases }: ApplicationStatus, health: Health | undefined): boolean {
  const last = releases?.at(-1);
  return (last?.phase === 'Rejected' || last?.phase === 'RolledBack') && health?.reason === last.phase;
}

/** Returns whether the application's problem already quotes the first line of the message. */
export function isQuotedIn(health: Health | undefined, message = ''): boolean {
  const [line = ''] = message.slice(0, maxComparedLength / 2).split('\n');
  if (!health || !isProblem(health) || line === '') return false;
  return `: ${health.message.slice(0, maxComparedLength)}`.includes(`: ${line}`);
}

/** Maps each object that only passes on the problem of another to the object where the problem began. */
export function originsOf<T extends { health: Health | undefined }>(objects: readonly T[]): Map<T, T> {
  const failing = objects.filter(({ health }) => isProblem(health) && health!.message !== '');
  const byMessage = new Map(failing.toReversed().map((object) => [object.health!.message, object]));
  return new Map(
    failing.flatMap((object) => {
      const { message } = object.health!;
      const endings = [...message.matchAll(/: /g)].map(({ index }) => message.slice(index + 2));
      const shortest = endings.findLast((ending) => byMessage.has(ending));
      return shortest === undefined ? [] : [[object, byMessage.get(shortest)!] as const];
    }),
  );
}

/** Returns the conditions that report something which neither the releases nor the application's problem do. */
export function furtherConditions(
  { conditions = [] }: ApplicationStatus,
  health: Health | undefined,
): Condition[] {
  return conditions.filter(
    ({ type, status, message }) =>
      type !== conditionTypes.released && status !== 'True' && !isQuotedIn(health, message),
  );
}
