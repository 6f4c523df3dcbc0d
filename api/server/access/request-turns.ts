/**
 * Decides for whom the API server computes when it handles a request, so that tenants share its time
 * (lib/fair-turns.ts).
 */
import type { FairTurns } from '../../../lib/fair-turns.ts';
import { isAdmin, type User } from '../user.ts';
import { isSystemComponent, tenantOf } from './tenants.ts';

/** What a system component does with an object of this size counts for the object's namespace. */
const largeObjectBytes = 64 * 1024;

export interface Work {
  user: User | undefined;
  namespace: string | undefined;
  /** The size of the request's body or of the stored object. */
  bytes: number;
}

/** Returns what to await before a computation, or undefined if the computation may start at once. */
export function turnFor(
  turns: FairTurns | undefined,
  { user, namespace, bytes }: Work,
): Promise<void> | undefined {
  if (!turns || !user || isAdmin(user)) return undefined;
  if (!isSystemComponent(user)) return turns.take(tenantOf(user));
  return namespace !== undefined && bytes >= largeObjectBytes
    ? turns.take(`namespace "${namespace}"`)
    : undefined;
}
