/** Reads the state of a Lease without importing its schema, so that callers do not have to load the schema. */
import type { Lease } from './lease.ts';

/** Whether the lease has a holder and has not expired. */
export function isLeaseHeld(
  { holderIdentity, renewTime = '', leaseDurationSeconds = 0 }: Lease['spec'],
  nowMs: number,
): boolean {
  return Boolean(holderIdentity) && nowMs - Date.parse(renewTime) <= leaseDurationSeconds * 1000;
}
