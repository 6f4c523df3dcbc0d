/**
 * Records each object's state before a change, and the change's author, for `gantry history` and `gantry
 * undo`. These records outlive store compaction. Each is written once, in the same transaction as the change.
 */

import { deflateRawSync } from 'node:zlib';
import { decompressSync, storedRecord } from '../../../lib/bounded-decompression.ts';
import { sameJson } from '../../../lib/json.ts';
import { bootstrapSecretType } from '../../kinds/access/bootstrap-secret.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { isFinished } from '../../kinds/jobs/job-state.ts';
import { kindsWith, names } from '../../kinds/names.ts';
import type { Job, Workflow } from '../../kinds/resources.ts';
import { runKindOf, scheduleKinds } from '../../kinds/resources-by-trait.ts';
import { isWorkflowFinished } from '../../kinds/workflows/workflow-state.ts';
import { type AnyObject, controllerOf, timestamp } from '../../meta/object-meta.ts';
import type { KeyValue, Operation } from '../../store/store.ts';
import { whyUnreadable } from '../encryption/unreadable.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { kindId, versionsKey } from '../objects/keys.ts';

/** How long object history is retained. */
export const historyRetentionSeconds = 30 * 86_400;
/**
 * The largest object whose content is recorded in the history. Larger ones would make every write too
 * expensive.
 */
const largestBytes = 256 * 1024;

/**
 * History records up to this size are not compressed. For such a small record, setting up the compressor
 * would be most of the cost, and compression would save only a kilobyte or two.
 */
const maxUncompressedBytes = 4096;
/**
 * Low-memory zlib settings. With the defaults, each call allocates 268 KiB off the heap, which triggers
 * garbage collection.
 */
const small = { level: 1, windowBits: 12, memLevel: 5 };

const kindsWithoutHistory = new Set(kindsWith(({ history }) => !history).map(kindId));

/**
 * The Secret types that hold credentials. The API server records no history for Secrets of these types, so
 * that a deleted credential cannot be recovered.
 */
const revocable = new Set<unknown>([bootstrapSecretType, 'kubernetes.io/service-account-token']);

/** Returns whether history is recorded for the kind. */
export function hasHistory(kind: AnyKind): boolean {
  return !kindsWithoutHistory.has(kindId(kind)) && kind.strategy.ttlSeconds === undefined;
}

/** The kinds whose objects run to completion. Clusters create and delete them without end. */
export const runKinds = [...new Set(scheduleKinds.flatMap((kind) => runKindOf(kind) ?? []))];
/** Appears after the UID in the key of a history record for the deletion of a finished job or workflow. */
const finishedMark = '-finished-';

function isFinishedRun(kind: AnyKind, object: AnyObject): boolean {
  if (!object.status || !runKinds.some((run) => kindId(run) === kindId(kind))) return false;
  return kind.kind === names.Workflow.kind
    ? isWorkflowFinished(object as Workflow)
    : isFinished(object as Job);
}

/** If `key` records the deletion of a finished run, returns the key prefix of all versions of that run. */
export function deletedRunPrefix(key: string): string | undefined {
  const at = key.indexOf(finishedMark, key.lastIndexOf('/'));
  return at < 0 ? undefined : key.slice(0, at + 1);
}

export interface Author {
  user: string;
  /** The field manager, as in managedFields. */
  manager?: string | undefined;
  nowMs: number;
}

export interface HistoryRecord {
  /** The store revision at which the object was changed. */
  revision: number;
  time: string;
  user: string;
  manager?: string;
  /**
   * The object's labels and annotations immediately after this change. Its current ones may differ, because
   * changing only labels or annotations adds no history entry.
   */
  labels?: Readonly<Record<string, string>>;
  annotations?: Readonly<Record<string, string>>;
  /** The object before the change, or undefined if the change created it. */
  before?: AnyObject;
  /**
   * The reason why the object's previous state cannot be read from this history entry. Unset if it can be
   * read.
   */
  unreadable?: string;
}

export interface ObjectChange {
  /** The object before the change, or undefined for a create. */
  current?: CachedObject;
  /** The object before the change (`current`) in parsed form, if the caller has already parsed it. */
  old?: AnyObject | undefined;
  /** The object after the change, or undefined for a deletion. */
  next?: AnyObject | undefined;
}

/**
 * Returns the store operation that adds a change to an object's version history. Returns undefined if the
 * history does not record this change.
 */
export function versionOperation(
  kind: AnyKind,
  { current, old, next }: ObjectChange,
  { user, manager, nowMs }: Author,
): Extract<Operation, { type: 'put' }> | undefined {
  if (!hasHistory(kind)) return undefined;
  const before = old ?? current?.parse();
  const object = next ?? before;
  if (before && whyUnreadable(before) !== undefined) return undefined;
  if (kind.plural === names.Secret.plural && revocable.has(object?.['type'])) return undefined;
  // Record no history in two cases: a controller owns the object and can recreate it, or the change affects
  // only the status, labels or annotations.
  if (!object || controllerOf(object) || (before && next && !isOtherVersion(before, next))) return undefined;
  const { namespace, name, uid } = object.metadata;
  const prefix = versionsKey(kind, namespace === undefined ? name : `${namespace}/${name}`);
  const { labels, annotations } = next?.metadata ?? {};
  const isTooLarge = current !== undefined && current.bytes.length > largestBytes;
  const unreadable = isTooLarge
    ? 'this version of the object was too large to be stored in the history'
    : undefined;
  const facts = JSON.stringify({ time: timestamp(nowMs), user, manager, labels, annotations, unreadable });
  return {
    type: 'put',
    key: `${prefix}${uid}${!next && isFinishedRun(kind, object) ? finishedMark : '-'}${current?.revision ?? 0}`,
    value: packed(recordOf(facts, isTooLarge ? undefined : current?.bytes)),
  };
}

const closing = Buffer.from('}');

/**
 * Serializes one record of an object's version history, as a list of JSON fragments. The object's previous
 * state (`before`) is already serialized, so its bytes are reused.
 */
function recordOf(facts: string, before: Buffer | undefined): Buffer[] {
  return before ? [Buffer.from(`${facts.slice(0, -1)},"before":`), before, closing] : [Buffer.from(facts)];
}

/**
 * Encodes an object's history record in raw DEFLATE format. A short record is not compressed, but is wrapped
 * in a single uncompressed DEFLATE block (RFC 1951, 3.2.4). Readers can therefore decode short and long
 * records in the same way.
 */
function packed(parts: readonly Buffer[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  if (length > maxUncompressedBytes) return deflateRawSync(Buffer.concat(parts), small);
  // Do not allocate this buffer from Node.js's shared buffer pool. An in-process store keeps the buffer for a
  // long time, and that would keep the pool's whole memory block alive.
  const block = Buffer.allocUnsafeSlow(5 + length);
  let at = block.writeUInt8(1);
  at = block.writeUInt16LE(length, at);
  at = block.writeUInt16LE(~length & 0xffff, at);
  for (const part of parts) at += part.copy(block, at);
  return block;
}

/**
 * Returns whether an update should get an entry in `gantry history`. An update that changes only the status,
 * labels or annotations should not.
 */
function isOtherVersion(before: AnyObject, next: AnyObject): boolean {
  if (before.metadata.generation !== next.metadata.generation) return true;
  if (before.metadata.deletionTimestamp !== next.metadata.deletionTimestamp) return true;
  return next.metadata.generation === undefined && !sameJson(contentOf(before), contentOf(next));
}

function contentOf({ metadata: _metadata, status: _status, ...content }: AnyObject): object {
  return content;
}

export function readVersion({ value, modRevision }: Pick<KeyValue, 'value' | 'modRevision'>): HistoryRecord {
  return {
    revision: modRevision,
    ...JSON.parse(decompressSync('inflateRaw', value, storedRecord).toString()),
  };
}
