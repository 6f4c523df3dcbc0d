/**
 * The state machine for one machine in a node pool. Pure functions.
 *
 *   Asked ─▶ Arriving ─▶ Joined ⇄ Leaving ─▶ Returning ─▶ removed
 *
 * - Asked: provisioning was requested.
 * - Arriving: the provider accepted the request.
 * - Leaving: the machine's node is draining.
 * - Returning: the machine is being deprovisioned.
 *
 * A machine that never joins goes straight to Returning. A Returning machine goes back to Joined if its node
 * joins or recovers before the machine is deprovisioned.
 *
 * Invariants: a machine with a reachable node is deprovisioned only after the node is drained and deleted. A
 * machine that holds volume data is never deprovisioned.
 */
import type { Machine, Node } from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { backoffMs } from '../../../lib/loop.ts';

/** The result of a provision or release call to the provider. With `refusal`, the machine certainly does not exist. */
export type ProviderResult =
  { ok: true; node?: string } | { ok: false; message: string; refusal?: 'soldOut' | 'rejected' };

/** The observed state of a machine and its node. */
export interface MachineObservation {
  node: Node | undefined;
  /**
   * Whether a direct read from the API server confirmed that the machine's node is deleted. A node that is
   * only missing from the cache does not count.
   */
  isGone: boolean;
  /** Whether the node has been unreachable for longer than the pool's lostAfter. */
  isLost: boolean;
  /** Whether the cloud has deleted the machine. */
  hasEnded?: boolean;
  /** Whether the machine should be drained and deprovisioned. */
  shouldRemove: boolean;
  /**
   * Whether a local PersistentVolume stores its data on this machine. If so, the machine is not
   * deprovisioned, because the data would be lost.
   */
  holdsData: boolean;
  /**
   * The outcome of asking the machine provider to provision or release this machine. Undefined if no such
   * call has finished during the machine's current phase.
   */
  result: ProviderResult | undefined;
  isCallInFlight: boolean;
  /** A status message for the machine, such as why it has not been removed yet. */
  statusMessage: string | undefined;
  /**
   * True if no Node is known for this machine, and the pool has a Node without a machine ID label. The
   * unlabeled Node may be running on this machine, so deprovisioning the machine is unsafe.
   */
  mayHaveUnlabeledNode: boolean;
}

export interface MachineTimeouts {
  nowMs: number;
  arrivesWithinMs: number;
  /**
   * How long a new machine may take to join the cluster. This is the original text from the node pool's spec,
   * for use in messages.
   */
  arrivesWithin: string;
  lostAfter: string;
}

/** The maximum backoff between calls to a failing provider. */
export const longestPauseMs = 300_000;
const callBackoff = { baseMs: 5_000, maxMs: longestPauseMs };
/**
 * A fake random number source that always returns the same value. It removes the jitter from the backoff, so
 * that decisions are deterministic.
 */
const evenly = { next: () => 0.5 };

export function pauseMs(failures: number): number {
  return backoffMs(callBackoff, failures, evenly);
}

/** Returns the machine's next state, or undefined if it should be removed from the pool's status. */
export function nextMachine(
  machine: Machine,
  observed: MachineObservation,
  terms: MachineTimeouts,
): Machine | undefined {
  switch (machine.phase) {
    case 'Asked':
    case 'Arriving':
      return awaited(machine, observed, terms);
    case 'Joined':
    case 'Leaving':
      return present(machine, observed, terms);
    case 'Returning':
      return returned(machine, observed, terms);
  }
}

function awaited(
  machine: Machine,
  observed: MachineObservation,
  terms: MachineTimeouts,
): Machine | undefined {
  const { node, result, mayHaveUnlabeledNode } = observed;
  if (node) return joined(machine, node, terms);
  if (machine.phase === 'Asked') {
    if (result === undefined) return machine;
    if (!result.ok) return result.refusal ? undefined : failed(machine, result.message, terms);
    const name = result.node === undefined ? {} : { node: result.node };
    return { ...moved(machine, 'Arriving', terms), ...name };
  }
  if (observed.hasEnded || machine.interrupted)
    return moved(machine, 'Returning', terms, 'was taken back by the cloud before it joined');
  if (Date.parse(machine.since) + terms.arrivesWithinMs > terms.nowMs) return machine;
  if (mayHaveUnlabeledNode) return undefined;
  return moved(machine, 'Returning', terms, `did not join within ${terms.arrivesWithin}`);
}

function present(machine: Machine, observed: MachineObservation, terms: MachineTimeouts): Machine {
  const { node, isGone, isLost, shouldRemove, statusMessage } = observed;
  // The cloud reclaims an interrupted machine whatever it holds, so its tasks should still stop in good order.
  const mustDrain = machine.interrupted && node !== undefined && isReadyNode(node);
  if (observed.holdsData && !mustDrain)
    return withMessage(machine.phase === 'Joined' ? machine : moved(machine, 'Joined', terms), statusMessage);
  if (!node) {
    const why = machine.phase === 'Leaving' ? 'is drained' : 'no longer has a node (the Node was deleted)';
    return isGone ? moved(machine, 'Returning', terms, why) : machine;
  }
  if (isLost) {
    const why = observed.hasEnded
      ? 'no longer exists in the cloud'
      : `was unreachable for ${terms.lostAfter}`;
    return moved(machine, 'Returning', terms, why);
  }
  const phase = shouldRemove ? 'Leaving' : 'Joined';
  if (machine.phase !== phase) return moved(machine, phase, terms);
  return withMessage(machine, statusMessage);
}

function withMessage({ message: _message, ...rest }: Machine, statusMessage: string | undefined): Machine {
  return statusMessage === undefined ? rest : { ...rest, message: statusMessage };
}

function returned(
  machine: Machine,
  observed: MachineObservation,
  terms: MachineTimeouts,
): Machine | undefined {
  const { node, result, isCallInFlight, mayHaveUnlabeledNode } = observed;
  // The provider has deprovisioned the machine. Keep the machine in the pool's status until its Node object
  // has been deleted.
  if (result?.ok) return node ? machine : undefined;
  if (observed.holdsData && !isCallInFlight) return moved(machine, 'Joined', terms, observed.statusMessage);
  if (!node && mayHaveUnlabeledNode) return undefined;
  // The node has recovered and may already be running tasks, so cancel the deprovisioning.
  if (node && isReadyNode(node) && !isCallInFlight) return joined(machine, node, terms);
  return result ? failed(machine, result.message, terms) : machine;
}

export const isProvisioning = ({ phase }: Machine): boolean => phase === 'Asked' || phase === 'Arriving';

/**
 * Returns the number of seconds since the provider accepted the request for this machine. Returns 0 unless
 * the machine is in the Arriving phase, in which the pool waits for it to join the cluster.
 */
export function provisioningSeconds({ phase, since }: Machine, atMs: number): number {
  return phase === 'Arriving' ? Math.max(0, atMs - Date.parse(since)) / 1000 : 0;
}

export function isReadyNode({ status }: Node): boolean {
  return conditionOf(status.conditions, 'Ready')?.status === 'True';
}

function joined(machine: Machine, node: Node, terms: MachineTimeouts): Machine {
  return { ...moved(machine, 'Joined', terms), node: node.metadata.name };
}

/**
 * Returns a copy of the machine's status with the phase changed to `phase`. The message and failure count
 * from the previous phase are dropped.
 */
function moved(
  { id, node, offer, interrupted }: Machine,
  phase: Machine['phase'],
  { nowMs }: MachineTimeouts,
  message?: string,
): Machine {
  return {
    id,
    phase,
    since: timestamp(nowMs),
    ...(node === undefined ? {} : { node }),
    ...(offer === undefined ? {} : { offer }),
    ...(interrupted ? { interrupted } : {}),
    ...(message === undefined ? {} : { message }),
  };
}

function failed(machine: Machine, message: string, { nowMs }: MachineTimeouts): Machine {
  const failures = (machine.failures ?? 0) + 1;
  return { ...machine, failures, message, retryTime: timestamp(nowMs + pauseMs(failures)) };
}
