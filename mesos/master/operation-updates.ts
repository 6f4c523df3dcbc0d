/**
 * Sends frameworks the status updates of Mesos resource operations, such as RESERVE. Only operations that
 * have an ID get updates. FINISHED and FAILED updates are resent until the framework acknowledges them. ERROR
 * updates are sent once.
 *
 * Updates are not persisted. After a master failover, a framework can learn an operation's outcome only from
 * the offers that it receives.
 */
import { randomUUID } from 'node:crypto';
import type { OperationStatus, Value } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Session } from './session.ts';
import { retry } from './updates.ts';

export interface OperationUpdatesOptions {
  clock: Clock;
  sessionOf: (framework: string) => Session | undefined;
}

interface Waiting {
  status: OperationStatus;
  /** When to resend this status update if the framework has not acknowledged it, on the monotonic clock. */
  dueMs: number;
  pauseMs: number;
}

/** The maximum number of unacknowledged updates per framework. Beyond it, the oldest is discarded. */
const mostWaiting = 10_000;

export class OperationUpdates {
  readonly #options: OperationUpdatesOptions;
  /**
   * The operation status updates that frameworks have not acknowledged yet, indexed by framework ID and then
   * by operation ID.
   */
  readonly #waiting = new Map<string, Map<string, Waiting>>();

  constructor(options: OperationUpdatesOptions) {
    this.#options = options;
  }

  add(framework: string, status: OperationStatus): void {
    if (status.state === 'OPERATION_ERROR') {
      this.#send(framework, status);
      return;
    }
    const uuid = { value: Buffer.from(randomUUID().replaceAll('-', ''), 'hex').toString('base64') };
    const waiting = { status: { ...status, uuid }, dueMs: 0, pauseMs: retry.baseMs };
    const own = this.#waiting.get(framework) ?? new Map<string, Waiting>();
    this.#waiting.set(framework, own.set(status.operation_id.value, waiting));
    const [oldest = ''] = own.keys();
    if (own.size > mostWaiting) own.delete(oldest);
    this.#sendUpdate(framework, waiting);
  }

  acknowledge(framework: string, operation: string, uuid: string): void {
    const own = this.#waiting.get(framework);
    if (own?.get(operation)?.status.uuid?.value === uuid) own.delete(operation);
  }

  /**
   * Sends a framework the status of the listed operations. If the list is empty, sends the status of every
   * operation that has an unacknowledged update. The framework does not need to acknowledge the updates sent
   * here.
   */
  reconcile(framework: string, named: readonly { operation_id: Value }[]): void {
    const own = this.#waiting.get(framework);
    const ids = named.length > 0 ? named.map(({ operation_id }) => operation_id.value) : (own?.keys() ?? []);
    for (const value of ids) {
      const unknown: OperationStatus = { operation_id: { value }, state: 'OPERATION_UNKNOWN' };
      const { uuid: _uuid, ...status } = own?.get(value)?.status ?? unknown;
      this.#send(framework, status);
    }
  }

  /**
   * Called when a framework's scheduler has subscribed. Immediately resends all operation status updates that
   * the scheduler has not acknowledged.
   */
  join(framework: string): void {
    for (const waiting of this.#waiting.get(framework)?.values() ?? []) {
      waiting.pauseMs = retry.baseMs;
      this.#sendUpdate(framework, waiting);
    }
  }

  /** Resends each unacknowledged operation status update whose retry time has passed. */
  repeat(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [framework, own] of this.#waiting)
      for (const waiting of own.values()) if (waiting.dueMs <= nowMs) this.#sendUpdate(framework, waiting);
  }

  /** Discards the unacknowledged operation status updates of a framework that was deleted. */
  forget(framework: string): void {
    this.#waiting.delete(framework);
  }

  #sendUpdate(framework: string, waiting: Waiting): void {
    this.#send(framework, waiting.status);
    waiting.dueMs = this.#options.clock.monotonicMs() + waiting.pauseMs;
    waiting.pauseMs = Math.min(retry.maxMs, waiting.pauseMs * 2);
  }

  #send(framework: string, status: OperationStatus): void {
    const session = this.#options.sessionOf(framework);
    session?.send({ type: 'UPDATE_OPERATION_STATUS', update_operation_status: { status } });
  }
}
