/**
 * Bounds how much of the store one namespace can take (docs/security/tenant-limits.md): the size of its objects, and
 * the rate at which tenants rewrite them, because the store keeps every revision until its next compaction.
 *
 * Sizes come from the watch cache, so concurrent writes can exceed a limit by their own size. Deletes never come here.
 */

import type { Clock } from '../../../lib/clock.ts';
import { storageLimitAnnotation } from '../../kinds/access/namespace.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { names, nodeLeaseNamespace, systemNamespace } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { type AnyObject, splitKey } from '../../meta/object-meta.ts';
import { formatBytes, formatMebibytes, isQuantity, wholeUnits } from '../../meta/quantity.ts';
import type { Grants } from '../access/grants.ts';
import { isClusterAdmin, isSystemComponent } from '../access/tenants.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { kindId } from '../objects/keys.ts';
import { qualified } from '../objects/object-lifecycle.ts';
import { isAdmin, type User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

export interface StorageSettings {
  /** For a namespace without the annotation. */
  namespaceBytes: number;
  /** Sustained, for each namespace and API server. */
  writeBytesPerSecond: number;
}

export const defaultStorageSettings: StorageSettings = {
  namespaceBytes: 512 * 1024 ** 2,
  writeBytesPerSecond: 1024 ** 2,
};

/** An object that is about to be stored. */
export interface SizedWrite {
  user: User;
  kind: AnyKind;
  key: string;
  /** As it will be stored. */
  bytes: number;
  /** Undefined for a new object. */
  current?: CachedObject;
}

/** Multiples of a namespace's limit. */
const allowances = {
  /** Events count separately, so that a failing job cannot block the change that repairs it. */
  events: 0.25,
  /** In a full namespace, controllers still replace failed tasks. */
  controllers: 1.25,
  /** And when they have used that up, users can still scale down. */
  smallUpdates: 1.5,
};
const smallUpdateBytes = 1024;

/** A namespace may write this many seconds' worth of its rate at once. */
const burstSeconds = 300;
/** For updates that do not grow an object. They are not exempt, because each of them stores a whole new revision. */
const shrinkingBurstSeconds = 360;

const eventKind = kindId(names.Event);

export class StorageLimits {
  readonly settings: StorageSettings;
  readonly #cache: WatchCache;
  readonly #grants: Pick<Grants, 'of'>;
  readonly #clock: Clock;
  /** By namespace: when all its writes would have finished at the sustained rate (monotonic). */
  readonly #busyUntilMs = new Map<string, number>();
  #sweptMs = 0;

  constructor(
    { cache, grants, clock }: { cache: WatchCache; grants: Pick<Grants, 'of'>; clock: Clock },
    settings: StorageSettings = defaultStorageSettings,
  ) {
    this.settings = settings;
    this.#cache = cache;
    this.#grants = grants;
    this.#clock = clock;
  }

  /** Infinite for the cluster's own namespaces, unless they have the annotation. */
  limitOf(namespace: string): number {
    const isOwn = namespace === systemNamespace || namespace === nodeLeaseNamespace;
    const annotated = this.#cache.kind(names.Namespace).get(namespace)?.fact(annotatedLimit);
    return annotated ?? (isOwn ? Number.POSITIVE_INFINITY : this.settings.namespaceBytes);
  }

  /** Throws ApiError Forbidden when the namespace is full, TooManyRequests when it writes too fast. */
  check(write: SizedWrite): void {
    const { user, kind, current } = write;
    if (!kind.namespaced || isAdmin(user)) return;
    const isComponent = isSystemComponent(user);
    // Statuses and finalizers must always be written, or nothing in the namespace could end.
    if (isComponent && current) return;
    const refusal =
      this.#sizeRefusal(write, isComponent) ?? (isComponent ? undefined : this.#rateRefusal(write));
    if (refusal && !isClusterAdmin(user, this.#grants)) throw refusal;
  }

  /** Counts a stored write against the rate of its namespace. */
  charge({ user, kind, key, bytes }: SizedWrite): void {
    if (!kind.namespaced || isAdmin(user) || isSystemComponent(user)) return;
    const { namespace = '' } = splitKey(key);
    const nowMs = this.#clock.monotonicMs();
    const fromMs = Math.max(nowMs, this.#busyUntilMs.get(namespace) ?? 0);
    // An administrator by role is charged but never refused. That must not block the tenants for long afterwards.
    if (fromMs - nowMs > shrinkingBurstSeconds * 1000) return;
    this.#busyUntilMs.set(namespace, fromMs + (bytes / this.settings.writeBytesPerSecond) * 1000);
    if (nowMs - this.#sweptMs < burstSeconds * 1000) return;
    this.#sweptMs = nowMs;
    for (const [idle, untilMs] of this.#busyUntilMs) if (untilMs < nowMs) this.#busyUntilMs.delete(idle);
  }

  #sizeRefusal(write: SizedWrite, isComponent: boolean): ApiError | undefined {
    const { kind, key, current } = write;
    const growth = growthOf(write);
    if (growth <= 0) return undefined;
    const { namespace = '', name } = splitKey(key);
    const sizes = this.#cache.namespaceSizes;
    const isEvent = kindId(kind) === eventKind;
    const used = isEvent ? sizes.eventBytes(namespace) : sizes.objectBytes(namespace);
    const limit = this.limitOf(namespace) * (isEvent ? allowances.events : 1);
    const isSmallUpdate = current !== undefined && growth <= smallUpdateBytes;
    const allowance = isSmallUpdate
      ? allowances.smallUpdates
      : isComponent && !isEvent
        ? allowances.controllers
        : 1;
    if (used + growth <= limit * allowance) return undefined;
    const what = isEvent ? 'events' : 'objects';
    return new ApiError(
      'Forbidden',
      `${qualified(kind)} ${JSON.stringify(name)} is forbidden: exceeded the storage limit of namespace "${namespace}": ` +
        `its ${what} use ${rounded(used)} of ${formatBytes(Math.floor(limit))}; delete ${what}, or ask an ` +
        `administrator to raise the limit with the annotation ${storageLimitAnnotation} on the namespace`,
      { name, group: kind.group, kind: kind.plural },
    );
  }

  #rateRefusal(write: SizedWrite): ApiError | undefined {
    const { namespace = '' } = splitKey(write.key);
    const aheadSeconds = ((this.#busyUntilMs.get(namespace) ?? 0) - this.#clock.monotonicMs()) / 1000;
    const waitSeconds = aheadSeconds - (growthOf(write) > 0 ? burstSeconds : shrinkingBurstSeconds);
    if (waitSeconds <= 0) return undefined;
    const rate = formatBytes(this.settings.writeBytesPerSecond);
    return new ApiError(
      'TooManyRequests',
      `namespace "${namespace}" has exceeded its write rate of ${rate} per second, please try again later`,
      { retryAfterSeconds: Math.ceil(waitSeconds) },
    );
  }
}

/** The cached form has a resourceVersion that the stored form lacks. */
function growthOf({ bytes, current }: SizedWrite): number {
  return current ? bytes - current.bytes.length + `"resourceVersion":"${current.revision}",`.length : bytes;
}

function rounded(bytes: number): string {
  return bytes < 10 * 1024 ** 2 ? `${Math.ceil(bytes / 1024)}Ki` : formatMebibytes(bytes);
}

function annotatedLimit({ metadata }: AnyObject): number | undefined {
  const text = metadata.annotations?.[storageLimitAnnotation];
  return isQuantity(text) ? wholeUnits(text) : undefined;
}
