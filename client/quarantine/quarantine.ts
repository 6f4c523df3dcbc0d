/**
 * Sets aside the objects that make a component hang or crash, so that neither the next process nor another leader
 * fails on them again (design 0099).
 *
 *   supervisor or tracer names the work → a record in the API (records.ts) → every process of the component skips it
 *
 * Invariant: only the worker that failed skips an object. Other workers, such as the garbage collector, process it.
 */
import { Lease } from '../../api/kinds/resources.ts';
import { hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type KubeObject, timestamp } from '../../api/meta/object-meta.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Failure, TracedWork } from '../../lib/heartbeat.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { WorkTracer } from '../../lib/work-tracer.ts';
import type { Client } from '../client.ts';
import { createIfMissing } from '../create-if-missing.ts';
import { EventRecorder } from '../event-recorder.ts';
import { Informer } from '../informer.ts';
import {
  contentOf,
  groupMessage,
  groupOf,
  holdsContent,
  holdsCurrentObject,
  holdsGroup,
  isRecent,
  leaseOf,
  type QuarantineRecord,
  quarantinedReason,
  quarantineScope,
  readObject,
  recordMessage,
  recordOf,
  releasedReason,
  repeatEventMs,
} from './records.ts';
import type { Work, WorkGuard } from './work-guard.ts';

export interface QuarantineOptions {
  client: Client;
  component: string;
  /** Undefined in a process without a supervisor, which only follows the records of other processes. */
  tracer: Pick<WorkTracer, 'run' | 'onCulprit'> | undefined;
  logger: Logger;
  clock?: Clock;
}

interface Culprit extends TracedWork, Omit<Work, 'object'> {
  version: string | undefined;
}

interface HeldWork {
  object: KubeObject | undefined;
  retry: (() => void) | undefined;
  reportedAtMs: number;
}

const reviewEveryMs = 10_000;
const idleMs = 3600_000;
/**
 * Limits the attempts to record the previous process's failure, because no work starts until they end. Without a
 * limit, the process would deadlock if a webhook rejects the record and cannot recover without that work.
 */
const maxRecordAttempts = 3;

export class Quarantine implements WorkGuard {
  readonly #options: QuarantineOptions;
  readonly #clock: Clock;
  readonly #leases: Informer<Lease>;
  readonly #events: EventRecorder;
  readonly #loop: Loop;
  readonly #unrecorded: Required<Failure>[] = [];
  /** The records that could not be stored in the API server. This process still skips their objects. */
  readonly #unstored: QuarantineRecord[] = [];
  readonly #held = new Map<string, HeldWork>();
  #groups = new Map<string, QuarantineRecord[]>();
  #onReady: (() => void) | undefined;
  #mayRead: boolean | undefined;
  #failedAttempts = 0;

  constructor(options: QuarantineOptions) {
    const { client, component, logger, clock = systemClock } = options;
    this.#options = options;
    this.#clock = clock;
    this.#events = new EventRecorder({ client, component, clock, logger });
    this.#leases = new Informer({ client, resource: Lease, scope: quarantineScope, clock, logger });
    this.#loop = new Loop({
      name: 'quarantine',
      step: () => this.#review(),
      intervalMs: reviewEveryMs,
      backoff: { baseMs: 100, maxMs: 1000 },
      clock,
      logger,
    });
    this.#leases.onChange(() => {
      this.#index();
      this.#loop.wake();
    });
    void this.#leases.whenSynced().then(() => this.#loop.wake());
    options.tracer?.onCulprit((failure) => {
      this.#unrecorded.push(failure);
      this.#loop.wake();
    });
  }

  /**
   * Resolves once the quarantine records are loaded, including the record of the previous process's failure. No
   * work may start earlier. Never resolves after `stop`.
   */
  start(): Promise<void> {
    return new Promise((resolve) => {
      this.#onReady = resolve;
      this.#events.start();
      this.#loop.start();
    });
  }

  async stop(): Promise<void> {
    this.#onReady = undefined;
    await this.#loop.stop();
    await Promise.all([this.#leases.stop(), this.#events.stop()]);
  }

  run<R>(work: Work, body: () => R): R {
    const { tracer } = this.#options;
    return tracer ? tracer.run(() => culpritOf(work), body) : body();
  }

  holds(work: Work, retry?: () => void): boolean {
    if (this.#groups.size === 0 && this.#held.size === 0) return false;
    const [id, { object }] = [idOf(work), work];
    const [message, held, nowMs] = [this.#reasonToHold(work), this.#held.get(id), this.#clock.now()];
    const isSame = held !== undefined && held.object?.metadata.uid === object?.metadata.uid;
    if (message === undefined) {
      if (isSame && object) {
        const released = `released from quarantine; no longer skipped by the ${work.worker}`;
        this.#events.record(object, { type: 'Normal', reason: releasedReason, message: released });
      }
      this.#held.delete(id);
      return false;
    }
    const isReported = isSame && nowMs - held.reportedAtMs < repeatEventMs;
    if (object && !isReported)
      this.#events.record(object, { type: 'Warning', reason: quarantinedReason, message });
    this.#held.set(id, { object, retry, reportedAtMs: isReported ? held.reportedAtMs : nowMs });
    return true;
  }

  #reasonToHold(work: Work): string | undefined {
    const records = this.#groups.get(groupOf({ ...work, component: this.#options.component })) ?? [];
    const nowMs = this.#clock.now();
    if (holdsGroup(records, nowMs)) return groupMessage(records);
    const own = records.find(
      (record) => record.key === work.key && holdsContent(record, contentOf(work.object), nowMs),
    );
    return own && recordMessage(own);
  }

  #index(): void {
    const records = [
      ...this.#leases.cache.list().flatMap((lease) => recordOf(lease) ?? []),
      ...this.#unstored,
    ];
    this.#groups = Map.groupBy(
      records.filter(({ component }) => component === this.#options.component),
      groupOf,
    );
  }

  async #review(): Promise<number> {
    this.#mayRead ??= await this.#mayListRecords();
    for (; this.#unrecorded[0]; this.#unrecorded.shift()) await this.#record(this.#unrecorded[0]);
    // The informer starts only now, so that its first list includes the record of the previous process.
    if (this.#mayRead && !this.#leases.start().hasSynced) return reviewEveryMs;
    this.#onReady?.();
    const nowMs = this.#clock.now();
    for (const [id, { retry, reportedAtMs }] of [...this.#held]) {
      // Forget quarantined work that no worker asks about any more, such as a deleted task.
      if (nowMs - reportedAtMs > 2 * repeatEventMs) this.#held.delete(id);
      retry?.();
    }
    await this.#deleteExpired();
    return this.#groups.size + this.#held.size > 0 ? reviewEveryMs : idleMs;
  }

  /** Returns false if RBAC forbids this process to list the records, as it may for a scheduler with its own role. */
  async #mayListRecords(): Promise<boolean> {
    const { client, logger } = this.#options;
    try {
      await client.list(Lease, { ...quarantineScope, limit: 1 });
    } catch (error) {
      if (!hasReason(error, 'Forbidden')) throw error;
      logger.warn(
        { err: error },
        'cannot list the Leases in kube-system, so quarantined objects are not skipped',
      );
      return false;
    }
    return true;
  }

  async #record({ cause, culprit }: Required<Failure>): Promise<void> {
    const { client, component, logger } = this.#options;
    const { worker, resource, key, version } = culprit as Culprit;
    // An object that has changed since the failure is not quarantined. The failure still counts towards the limit
    // of the namespace, so that a tenant cannot avoid the quarantine with constant edits.
    const content = await readObject(client, { resource, key }).then(
      (object) => (versionOf(object) === version ? contentOf(object) : ''),
      (error: unknown) => {
        this.#throwToRetry(error);
        logger.warn({ err: error, key }, 'cannot read the object, so its failure is only counted');
        return '';
      },
    );
    const record = { component, worker, resource, key, content, cause, time: timestamp(this.#clock.now()) };
    logger.error(
      { worker, kind: resource.kind, key, cause },
      'quarantining the work that made the process fail',
    );
    try {
      if (this.#mayRead) await createIfMissing(client, Lease, leaseOf(record));
      else this.#unstored.push(record);
    } catch (error) {
      this.#throwToRetry(error);
      logger.warn(
        { err: error, key },
        'cannot store the quarantine record, so only this process skips the work',
      );
      this.#unstored.push(record);
    }
    this.#failedAttempts = 0;
    this.#index();
  }

  /** Rethrows `error` if another attempt to record the failure is worthwhile. */
  #throwToRetry(error: unknown): void {
    const isFinal = hasReason(error, 'Forbidden', 'Invalid', 'BadRequest');
    if (!isFinal && ++this.#failedAttempts < maxRecordAttempts) throw error;
  }

  async #deleteExpired(): Promise<void> {
    const { client, component } = this.#options;
    for (const lease of this.#leases.cache.list()) {
      const [record, nowMs] = [recordOf(lease), this.#clock.now()];
      if (record?.component !== component || isRecent(record, nowMs)) continue;
      if (await holdsCurrentObject(client, record, nowMs)) continue;
      await client.delete(Lease, lease.metadata).catch(undefinedIfNotFound);
    }
  }
}

function idOf({ worker, resource, key }: Work): string {
  return `${worker}/${resource.apiVersion}/${resource.plural}/${key}`;
}

function culpritOf(work: Work): Culprit {
  const { worker, resource, key, object } = work;
  return { id: idOf(work), worker, resource, key, version: versionOf(object) };
}

/** Identifies an object's version in a work trace. Used instead of the slower `contentOf`, as it runs for all work. */
function versionOf(object: KubeObject | undefined): string | undefined {
  return object && `${object.metadata.uid}/${object.metadata.generation ?? ''}`;
}
