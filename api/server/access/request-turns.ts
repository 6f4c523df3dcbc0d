/**
 * Decides which tenant is charged for the CPU time of a request, so that tenants share the API server fairly
 * (lib/fair-turns.ts).
 */
import type { FairTurns } from '../../../lib/fair-turns.ts';
import { isAdmin, type User } from '../user.ts';
import { isSystemComponent, tenantOf } from './tenants.ts';

/** If a system component handles an object of at least this size, the object's namespace is charged for the time. */
const largeObjectBytes = 64 * 1024;

export interface Work {
  user: User | undefined;
  namespace: string | undefined;
  /** The size of the request's body or of the stored object. */
  bytes: number;
}

/** Returns a promise that resolves when the tenant may use the event loop, or undefined if it need not wait. */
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
