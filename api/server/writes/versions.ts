/**
 * What objects were before each change, and who made it: for `gantry history` and `undo`, long after the store has forgotten
 * its past revisions. Each is written once, in the transaction of the change.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { bootstrapSecretType } from '../../kinds/access/bootstrap-secret.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { names } from '../../kinds/names.ts';
import { type AnyObject, controllerOf, timestamp } from '../../meta/object-meta.ts';
import type { KeyValue, Operation } from '../../store/store.ts';
import { whyUnreadable } from '../encryption/unreadable.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { kindId, versionsKey } from '../objects/keys.ts';
import { sameJson } from '../objects/object-bytes.ts';

/** How long it is known what an object was. */
export const rememberedSeconds = 30 * 86_400;
/** Larger ones cost every write too much. */
const largestBytes = 256 * 1024;

/** To set up the compressor takes longer than all else that a version costs a write, and would save a kilobyte or two. */
const mostPlainBytes = 4096;
/** By default each call takes 268 KiB beside the heap, and garbage collection follows. */
const small = { level: 1, windowBits: 12, memLevel: 5 };

/** Of them there are many, and none is written by hand. */
const forgotten = new Set(
  [
    names.Task,
    names.Event,
    names.Lease,
    names.Endpoints,
    names.EndpointSlice,
    names.CertificateSigningRequest,
    names.ControllerRevision,
  ].map(kindId),
);

/** Types of Secrets that let somebody in: one that was deleted is to be gone. */
const revocable = new Set<unknown>([bootstrapSecretType, 'kubernetes.io/service-account-token']);

/** Whether it is on record what objects of the kind were. */
export function isRemembered(kind: AnyKind): boolean {
  return !forgotten.has(kindId(kind)) && kind.strategy.ttlSeconds === undefined;
}

export interface Author {
  user: string;
  /** The program, as in managedFields. */
  manager?: string | undefined;
  nowMs: number;
}

export interface PastVersion {
  /** Of the change. */
  revision: number;
  time: string;
  user: string;
  manager?: string;
  /** As the change left them: they may change on without a new version. */
  labels?: Readonly<Record<string, string>>;
  annotations?: Readonly<Record<string, string>>;
  /** The object before it; undefined: there was none. */
  before?: AnyObject;
  /** Why it is not known what was there before. */
  unreadable?: string;
}

export interface ObjectChange {
  /** Undefined: it is made. */
  current?: CachedObject;
  /** The same, where somebody has read it already. */
  old?: AnyObject | undefined;
  /** Undefined: it is removed. */
  next?: AnyObject | undefined;
}

/** What is to be written with a change; undefined where it makes no version of its own. */
export function versionOperation(
  kind: AnyKind,
  { current, old, next }: ObjectChange,
  { user, manager, nowMs }: Author,
): Extract<Operation, { type: 'put' }> | undefined {
  if (!isRemembered(kind)) return undefined;
  const before = old ?? current?.parse();
  const object = next ?? before;
  if (before && whyUnreadable(before) !== undefined) return undefined;
  if (kind.plural === names.Secret.plural && revocable.has(object?.['type'])) return undefined;
  // Whoever made it can make it again.
  if (!object || controllerOf(object) || (before && next && !isOtherVersion(before, next))) return undefined;
  const { namespace, name, uid } = object.metadata;
  const prefix = versionsKey(kind, namespace === undefined ? name : `${namespace}/${name}`);
  const { labels, annotations } = next?.metadata ?? {};
  const isTooLarge = current !== undefined && current.bytes.length > largestBytes;
  const unreadable = isTooLarge ? 'it was too large to be kept' : undefined;
  const facts = JSON.stringify({ time: timestamp(nowMs), user, manager, labels, annotations, unreadable });
  return {
    type: 'put',
    key: `${prefix}${uid}-${current?.revision ?? 0}`,
    value: packed(recordOf(facts, isTooLarge ? undefined : current?.bytes)),
  };
}

const closing = Buffer.from('}');

/** In parts. The object is there as JSON already. */
function recordOf(facts: string, before: Buffer | undefined): Buffer[] {
  return before ? [Buffer.from(`${facts.slice(0, -1)},"before":`), before, closing] : [Buffer.from(facts)];
}

/** As raw DEFLATE. What is short is one block without compression (RFC 1951, 3.2.4), which reads like any other. */
function packed(parts: readonly Buffer[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  if (length > mostPlainBytes) return deflateRawSync(Buffer.concat(parts), small);
  // Not from the shared pool: a store in this process keeps it for long.
  const block = Buffer.allocUnsafeSlow(5 + length);
  let at = block.writeUInt8(1);
  at = block.writeUInt16LE(length, at);
  at = block.writeUInt16LE(~length & 0xffff, at);
  for (const part of parts) at += part.copy(block, at);
  return block;
}

/** What differs in status, labels or annotations alone is one version. */
function isOtherVersion(before: AnyObject, next: AnyObject): boolean {
  if (before.metadata.generation !== next.metadata.generation) return true;
  if (before.metadata.deletionTimestamp !== next.metadata.deletionTimestamp) return true;
  return next.metadata.generation === undefined && !sameJson(contentOf(before), contentOf(next));
}

function contentOf({ metadata: _metadata, status: _status, ...content }: AnyObject): object {
  return content;
}

export function readVersion({ value, modRevision }: Pick<KeyValue, 'value' | 'modRevision'>): PastVersion {
  return { revision: modRevision, ...JSON.parse(inflateRawSync(value).toString()) };
}
