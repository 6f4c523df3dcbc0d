/**
 * Rate-limits the reconciles of each job, in two ways:
 *
 * - A burst of task changes is handled in one reconcile, because reconciling a job with many tasks is slow.
 * - The informer cache can lag after many writes. For example, tasks that were just created seem to be
 *   missing. If a read from the API server shows that nothing needs doing, the controller backs off to let
 *   the cache catch up.
 *
 * The rate limiter's state affects only timing. If the state is lost, the only cost is a few extra
 * reconciles.
 */
import { exponentialDelayMs } from '../../../lib/loop.ts';

/**
 * The pause between two reconciles of a job, per task in the job. A job with 1,000 tasks is reconciled at
 * most once every 50 ms. A job with 10 tasks is not delayed.
 */
const pausePerTaskMs = 0.05;
/**
 * The pause after a reconcile that only updated the job's status. The pause grows with the number of tasks,
 * up to a maximum. For example, a job that is starting 100 tasks writes its status at most four times per
 * second.
 */
const countingMs = { perTask: 2.5, most: 250 };
const shortestPauseMs = 1;
const noOpBackoff = { baseMs: 40, maxMs: 640 };
const maxRemembered = 4096;

interface Pace {
  notBeforeMs: number;
  /**
   * The number of consecutive reconciles that turned out to be unnecessary. In each one, the cached objects
   * suggested that the job needed action, but a read from the API server showed that there was nothing to do.
   */
  noOpReads: number;
}

export interface ReconcileSummary {
  tasks: number;
  /** Whether the reconcile had nothing to do except write the status. */
  isQuiet: boolean;
  /**
   * Whether the reconcile that just finished was misled by a stale cache: it found work to do, but a read
   * from the API server showed that there was none. If so, the job's next reconcile is delayed to let the
   * cache catch up.
   */
  isNoOp: boolean;
  /** The current time on the monotonic clock. */
  nowMs: number;
}

export class ReconcilePacer {
  readonly #paces = new Map<string, Pace>();

  /** Returns how long to wait before reconciling the job, or 0 to proceed. `nowMs` is monotonic time. */
  pauseMs(key: string, nowMs: number): number {
    return Math.max(0, (this.#paces.get(key)?.notBeforeMs ?? 0) - nowMs);
  }

  /** Records a finished reconcile and computes the pause before the next one. */
  note(key: string, { tasks, isQuiet, isNoOp, nowMs }: ReconcileSummary): void {
    const noOpReads = isNoOp ? (this.#paces.get(key)?.noOpReads ?? 0) + 1 : 0;
    const countMs = isQuiet ? Math.min(tasks * countingMs.perTask, countingMs.most) : 0;
    const gatherMs = Math.max(tasks * pausePerTaskMs, countMs);
    const lagMs = noOpReads === 0 ? 0 : exponentialDelayMs(noOpBackoff, noOpReads);
    const pauseMs = Math.max(gatherMs, lagMs);
    if (pauseMs < shortestPauseMs) this.#paces.delete(key);
    else this.#paces.set(key, { noOpReads, notBeforeMs: nowMs + pauseMs });
    if (this.#paces.size > maxRemembered) this.#prune(nowMs);
  }

  #prune(nowMs: number): void {
    for (const [key, { notBeforeMs }] of this.#paces) if (notBeforeMs <= nowMs) this.#paces.delete(key);
  }
}
