/**
 * What becomes of one machine of a pool. Pure.
 *
 *   Asked ─▶ Arriving ─▶ Joined ⇄ Leaving ─▶ Returning ─▶ gone
 *     └──────────┴─────────▲──────────────────────┘
 *        did not join      │ joined after all, or was heard of again, before it was returned
 *
 * Invariant: a machine whose node lives is returned only after the node was emptied and deleted.
 * Invariant: a machine that holds volume data is never returned.
 */
import type { Machine, Node } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { backoffMs } from '../../lib/loop.ts';

/** How a call for a machine ended. */
export type Answer = { ok: true; node?: string } | { ok: false; message: string };

/** What can be seen of it. */
export interface Sight {
  node: Node | undefined;
  /** It was looked for where it is written, not only in a cache, and is not there. */
  isGone: boolean;
  /** Not heard of for so long that it is given up. */
  isLost: boolean;
  /** It is to be emptied and returned. */
  isToLeave: boolean;
  /** It holds the only copy of a volume. */
  holdsData: boolean;
  /** Of the call that its present phase is about. */
  answer: Answer | undefined;
  isCalled: boolean;
  /** Why it is still there. */
  remark: string | undefined;
  /** Its node is not known, and one came that does not say which machine it is: to return this one could take that. */
  mayBeAnother: boolean;
}

export interface Terms {
  nowMs: number;
  arrivesWithinMs: number;
  /** As written, for people. */
  arrivesWithin: string;
  lostAfter: string;
}

/** For a provider that fails. */
export const longestPauseMs = 300_000;
const callBackoff = { baseMs: 5_000, maxMs: longestPauseMs };
/** In the middle of its range: what is decided depends on nothing but what is seen. */
const evenly = { next: () => 0.5 };

export function pauseMs(failures: number): number {
  return backoffMs(callBackoff, failures, evenly);
}

/** Undefined: there is no such machine any more. */
export function nextMachine(machine: Machine, sight: Sight, terms: Terms): Machine | undefined {
  switch (machine.phase) {
    case 'Asked':
    case 'Arriving':
      return awaited(machine, sight, terms);
    case 'Joined':
    case 'Leaving':
      return present(machine, sight, terms);
    case 'Returning':
      return returned(machine, sight, terms);
  }
}

function awaited(machine: Machine, sight: Sight, terms: Terms): Machine | undefined {
  const { node, answer, mayBeAnother } = sight;
  if (node) return joined(machine, node, terms);
  if (machine.phase === 'Asked') {
    if (answer === undefined) return machine;
    if (!answer.ok) return failed(machine, answer.message, terms);
    const name = answer.node === undefined ? {} : { node: answer.node };
    return { ...moved(machine, 'Arriving', terms), ...name };
  }
  if (Date.parse(machine.since) + terms.arrivesWithinMs > terms.nowMs) return machine;
  if (mayBeAnother) return undefined;
  return moved(machine, 'Returning', terms, `did not join within ${terms.arrivesWithin}`);
}

function present(machine: Machine, sight: Sight, terms: Terms): Machine {
  const { node, isGone, isLost, isToLeave, remark } = sight;
  if (sight.holdsData)
    return withRemark(machine.phase === 'Joined' ? machine : moved(machine, 'Joined', terms), remark);
  if (!node) {
    const why = machine.phase === 'Leaving' ? 'is empty' : 'its node was deleted';
    return isGone ? moved(machine, 'Returning', terms, why) : machine;
  }
  if (isLost) return moved(machine, 'Returning', terms, `was not heard of for ${terms.lostAfter}`);
  const phase = isToLeave ? 'Leaving' : 'Joined';
  if (machine.phase !== phase) return moved(machine, phase, terms);
  return withRemark(machine, remark);
}

function withRemark({ message: _message, ...rest }: Machine, remark: string | undefined): Machine {
  return remark === undefined ? rest : { ...rest, message: remark };
}

function returned(machine: Machine, sight: Sight, terms: Terms): Machine | undefined {
  const { node, answer, isCalled, mayBeAnother } = sight;
  // Its node is deleted first.
  if (answer?.ok) return node ? machine : undefined;
  if (sight.holdsData && !isCalled) return moved(machine, 'Joined', terms, sight.remark);
  if (!node && mayBeAnother) return undefined;
  // It may have tasks by now.
  if (node && isHeard(node) && !isCalled) return joined(machine, node, terms);
  return answer ? failed(machine, answer.message, terms) : machine;
}

export const isAwaited = ({ phase }: Machine): boolean => phase === 'Asked' || phase === 'Arriving';

/** Since its provider has said that it comes; none before that. */
export function secondsOnItsWay({ phase, since }: Machine, atMs: number): number {
  return phase === 'Arriving' ? Math.max(0, atMs - Date.parse(since)) / 1000 : 0;
}

export function isHeard({ status }: Node): boolean {
  return conditionOf(status.conditions, 'Ready')?.status === 'True';
}

function joined(machine: Machine, node: Node, terms: Terms): Machine {
  return { ...moved(machine, 'Joined', terms), node: node.metadata.name };
}

/** What was said of its last phase is over. */
function moved({ id, node }: Machine, phase: Machine['phase'], { nowMs }: Terms, message?: string): Machine {
  return {
    id,
    phase,
    since: timestamp(nowMs),
    ...(node === undefined ? {} : { node }),
    ...(message === undefined ? {} : { message }),
  };
}

function failed(machine: Machine, message: string, { nowMs }: Terms): Machine {
  const failures = (machine.failures ?? 0) + 1;
  return { ...machine, failures, message, retryTime: timestamp(nowMs + pauseMs(failures)) };
}
