/**
 * Limits how much of the store one namespace can use (docs/security/tenant-limits.md). There are two limits:
 * the total size of the objects, and the rate at which tenants write. The rate matters because the store
 * keeps every revision until the next compaction.
 *
 * Sizes come from the watch cache, which does not include writes that are still in flight. Concurrent writes
 * can therefore exceed a limit by the size of those writes. Deletes are never limited.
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
  /** The size limit for namespaces without the gantry.dev/storage-limit annotation. */
  namespaceBytes: number;
  /** The sustained write rate allowed per namespace and API server. */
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
  /** The size of the serialized object. */
  bytes: number;
  /** The existing object, or undefined for a create. */
  current?: CachedObject;
}

/**
 * Multipliers of a namespace's storage limit, by category of write. For example, 1.25 lets the writes of a
 * category exceed the limit by 25%.
 */
const allowances = {
  /**
   * Events have their own size limit. Otherwise, the Events of a failing job could use up the namespace's
   * storage limit, and an update that fixes the job would be rejected.
   */
  events: 0.25,
  /** Controllers may exceed the storage limit, so that they can replace failed tasks in a full namespace. */
  controllers: 1.25,
  /**
   * Lets users still make small edits in a full namespace, such as scaling down a job to free storage. Even
   * that edit can make the job object a few bytes larger. An update counts as small if it adds at most 1 KiB.
   *
   * This multiplier is higher than the one for controllers, so that controllers cannot use up the room for
   * these edits.
   */
  smallUpdates: 1.5,
};
const smallUpdateBytes = 1024;

/**
 * The burst allowance of a namespace's write rate limit. A namespace may write this many seconds' worth of
 * bytes at once, calculated at its sustained rate.
 */
const burstSeconds = 300;
/**
 * Like the burst allowance above, but for updates that do not make an object larger. The extra 60 seconds let
 * users still shrink or fix objects while the namespace's other writes are throttled. These updates need a
 * limit too, because each one stores a full new copy of the object.
 */
const shrinkingBurstSeconds = 360;

const eventKind = kindId(names.Event);

export class StorageLimits {
  readonly settings: StorageSettings;
  readonly #cache: WatchCache;
  readonly #grants: Pick<Grants, 'of'>;
  readonly #clock: Clock;
  /**
   * Tracks each namespace's recent writes, to enforce its write rate limit. The value is a time on the
   * monotonic clock, and each write moves it forward. For example, at a limit of 1 MiB/s, a 10 MiB write to
   * an idle namespace sets it to 10 seconds from now.
   *
   * Writes are rejected while this time is more than `burstSeconds` in the future. For updates that do not
   * make an object larger, the threshold is `shrinkingBurstSeconds`.
   */
  readonly #busyUntilMs = new Map<string, number>();
  #sweptMs = 0;
  onCharge: (namespace: string, bytes: number) => void = () => {};

  constructor(
    { cache, grants, clock }: { cache: WatchCache; grants: Pick<Grants, 'of'>; clock: Clock },
    settings: StorageSettings = defaultStorageSettings,
  ) {
    this.settings = settings;
    this.#cache = cache;
    this.#grants = grants;
    this.#clock = clock;
  }

  /**
   * Returns a namespace's size limit in bytes. The gantry.dev/storage-limit annotation on the namespace
   * overrides the default. Without that annotation, system namespaces are unlimited.
   */
  limitOf(namespace: string): number {
    const isOwn = namespace === systemNamespace || namespace === nodeLeaseNamespace;
    const annotated = this.#cache.kind(names.Namespace).get(namespace)?.fact(annotatedLimit);
    return annotated ?? (isOwn ? Number.POSITIVE_INFINITY : this.settings.namespaceBytes);
  }

  /**
   * Checks a write against its namespace's limits. Throws ApiError Forbidden if the size limit would be
   * exceeded, or TooManyRequests if the write rate limit is exceeded.
   */
  check(write: SizedWrite): void {
    const { user, kind, current } = write;
    if (!kind.namespaced || isAdmin(user)) return;
    const isComponent = isSystemComponent(user);
    // Storage limits never block updates by system components. If these components could not update statuses
    // and finalizers, nothing in the namespace could terminate.
    if (isComponent && current) return;
    const refusal =
      this.#sizeRefusal(write, isComponent) ?? (isComponent ? undefined : this.#rateRefusal(write));
    if (refusal && !isClusterAdmin(user, this.#grants)) throw refusal;
  }

  /** Counts a completed write against the write rate limit of its namespace. */
  charge({ user, kind, key, bytes }: SizedWrite): void {
    if (!kind.namespaced || isAdmin(user) || isSystemComponent(user)) return;
    const { namespace = '' } = splitKey(key);
    this.chargeNamespace(namespace, bytes);
    this.onCharge(namespace, bytes);
  }

  /** How far each namespace's writes are ahead of its rate. The processes of an API server share these times. */
  get backlogs(): [namespace: string, ms: number][] {
    const nowMs = this.#clock.monotonicMs();
    return [...this.#busyUntilMs].flatMap(([name, untilMs]) =>
      untilMs > nowMs ? [[name, untilMs - nowMs]] : [],
    );
  }

  /** Adopts the primary process's backlogs. A longer one stays, because the primary may not know the latest writes. */
  adopt(backlogs: StorageLimits['backlogs']): void {
    const nowMs = this.#clock.monotonicMs();
    this.#sweep(nowMs);
    for (const [namespace, ms] of backlogs)
      this.#busyUntilMs.set(namespace, Math.max(nowMs + ms, this.#busyUntilMs.get(namespace) ?? 0));
  }

  chargeNamespace(namespace: string, bytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    const fromMs = Math.max(nowMs, this.#busyUntilMs.get(namespace) ?? 0);
    // Once the namespace has used up its burst allowance, do not count further writes against its rate limit.
    // This matters for writes by cluster administrators, which are counted but never rejected. Without this
    // cap, those writes could put the namespace so far over its limit that other users would be blocked for a
    // long time.
    if (fromMs - nowMs > shrinkingBurstSeconds * 1000) return;
    this.#busyUntilMs.set(namespace, fromMs + (bytes / this.settings.writeBytesPerSecond) * 1000);
    this.#sweep(nowMs);
  }

  /** Forgets the namespaces that have no backlog, at most once per burst period. */
  #sweep(nowMs: number): void {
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

/**
 * Returns the number of bytes by which a write grows the object. The cached object includes a resourceVersion
 * field and the stored form does not, so that field is left out of the comparison.
 */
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
