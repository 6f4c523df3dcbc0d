/**
 * What a decision makes of one object, before it is written: object-store.ts asks for it, on a cached object first, and
 * writes it.
 */
import type { AnyKind } from '../../kinds/define-kind.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { encodeObject, sameJson, withRevision } from '../objects/object-bytes.ts';

/** What a decision wants done with the object. `old`: as it has read it, which saves others reading it again. */
export type Change = { type: 'put'; object: AnyObject; old?: AnyObject } | { type: 'remove' };

/** Pure, and given the object in the version of its kind; what it throws is thrown. */
export type Decision = (current: CachedObject) => Change;

/** A change of `current` that is decided and not yet written. */
export interface Proposal {
  current: CachedObject;
  /** What becomes of it, and the same as bytes; neither when it is removed. */
  object?: AnyObject;
  value?: Buffer;
  old?: AnyObject | undefined;
}

export function propose(kind: AnyKind, current: CachedObject, decide: Decision): Proposal {
  const change = decide(current.inVersion(kind));
  if (change.type === 'remove') return { current };
  const { object, old } = change;
  return { current, object, old, value: encodeObject(kind, object, () => current.parse()) };
}

/** Undefined unless there is something to write: the object may be stale, and only a write finds out. */
export function proposeOnCached(...details: Parameters<typeof propose>): Proposal | undefined {
  try {
    const proposal = propose(...details);
    return isNoOp(proposal) ? undefined : proposal;
  } catch {
    return undefined;
  }
}

/** A write that says what is there already makes no revision. */
export function isNoOp({ current, value }: Proposal): boolean {
  if (!value) return false;
  const wire = withRevision(value, current.revision);
  // Equal JSON has the same bytes, whatever the order of its keys; most changes show without parsing.
  if (wire.length !== current.bytes.length) return false;
  if (wire.equals(current.bytes)) return true;
  if (sumOf(wire) !== sumOf(current.bytes)) return false;
  return sameJson(current.parse(), JSON.parse(wire.toString()));
}

function sumOf(bytes: Buffer): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at++) sum += bytes[at]!;
  return sum;
}
