/**
 * Acquires a Lease as a lock, and renews it until it is released or lost.
 *
 * Invariant: a holder's token is the store revision at which it acquired the Lease, so tokens only grow, even
 * if the Lease is deleted.
 */
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { LeaderElection } from '../../client/leader-election.ts';
import { waitAtMost } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { ignore, silentLogger } from '../../lib/logger.ts';
import type { WatchContext } from '../watch/streams.ts';
import { freeIfAbandoned } from './abandoned-lease.ts';

export interface LockRequest extends WatchContext {
  lease: { namespace: string; name: string };
  identity: string;
  ttlMs: number;
  /**
   * How long to wait for the lock. With 0, the wait ends as soon as the holder renews its Lease. If the holder has
   * crashed, the wait continues until the Lease expires.
   */
  timeoutMs: number;
  /** Cancels the wait. */
  signal: AbortSignal;
  onWait: (reason: string) => void;
  onRenewed: (remainingMs: number) => void;
}

export interface HeldLock {
  token: string;
  /** Aborts when the lock is lost. */
  lost: AbortSignal;
  remainingMs(): number;
  release(): Promise<void>;
}

/**
 * Fractions of the lock's TTL. A holder that cannot renew the lock gives up after `renewDeadline`, and its
 * work must end within `grace` of that.
 */
export const lockTiming = { retry: 0.1, renewDeadline: 0.6, grace: 0.2 };

/** The lower bound of a timeout, so that there is always time to acquire a free lock. */
const minTimeoutMs = 1000;

/** Throws ApiError Timeout if the wait ends first, or the API server's error if a retry cannot help. */
export async function acquireLock(request: LockRequest): Promise<HeldLock> {
  const { clock, lease, timeoutMs } = request;
  if (timeoutMs === 0 || !Number.isFinite(timeoutMs)) return campaign(request, waitChecker(request));
  const deadline = new AbortController();
  let failure: unknown = notAcquired(lease.name, 'the API server did not respond');
  const timer = clock.after(Math.max(timeoutMs, minTimeoutMs), () => deadline.abort(failure));
  const bounded = { ...request, signal: AbortSignal.any([request.signal, deadline.signal]) };
  const checkWait = waitChecker(request);
  try {
    // Ignore an error here. If it persists, `campaign` gets the same error and reports it.
    await freeIfAbandoned(bounded).catch(ignore);
    return await campaign(bounded, (election, error) => {
      if (!hasReason(error, 'Conflict', 'AlreadyExists'))
        failure = error ?? notAcquired(lease.name, holderText(election));
      return checkWait(election, error);
    });
  } finally {
    timer.cancel();
  }
}

type WaitCheck = (election: LeaderElection, error: unknown) => unknown;

function campaign(request: LockRequest, checkWait: WaitCheck): Promise<HeldLock> {
  const { client, clock, lease, identity, ttlMs, signal } = request;
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const release = (): Promise<void> => waitAtMost(clock, ttlMs * lockTiming.grace, election.stop());
    const giveUp = (error: unknown): void => {
      reject(error);
      void release();
    };
    const cancel = (): void => giveUp(signal.reason);
    const election: LeaderElection = new LeaderElection({
      client,
      clock,
      lease,
      identity,
      logger: silentLogger,
      leaseDurationMs: ttlMs,
      renewDeadlineMs: ttlMs * lockTiming.renewDeadline,
      retryPeriodMs: ttlMs * lockTiming.retry,
      onStarted: (lost) => {
        signal.removeEventListener('abort', cancel);
        resolve({
          token: election.lease!.metadata.resourceVersion!,
          lost,
          remainingMs: () => election.remainingMs,
          release,
        });
      },
      onAttempt: (error) => {
        if (election.terms === 1 && election.isLeader) request.onRenewed(election.remainingMs);
        const failure = election.terms === 0 && !signal.aborted && checkWait(election, error);
        if (failure) giveUp(failure);
      },
    });
    signal.addEventListener('abort', cancel, { once: true });
    election.start();
  });
}

/** Returns a callback for each failed attempt. It reports the reason, and returns an error if the wait must end. */
function waitChecker({ lease: { name }, timeoutMs, onWait }: LockRequest): WaitCheck {
  let previous: { version: string | undefined; reason: string } | undefined;
  return (election, error) => {
    if (hasReason(error, 'Conflict', 'AlreadyExists')) return undefined;
    if (hasReason(error, 'Unauthorized', 'Forbidden', 'Invalid', 'BadRequest')) return error;
    if (hasReason(error, 'NotFound') && !election.lease) return error;
    const reason = error ? messageOf(error) : holderText(election);
    const version = election.lease?.metadata.resourceVersion;
    const isHolderAlive = previous?.version !== undefined && version !== previous.version;
    if (timeoutMs === 0 && (error || isHolderAlive)) return error ?? notAcquired(name, reason);
    if (reason !== previous?.reason) onWait(reason);
    previous = { version, reason };
    return undefined;
  };
}

function notAcquired(name: string, reason: string): ApiError {
  return new ApiError('Timeout', `lock "${name}" was not acquired: ${reason}`);
}

function holderText({ leaderIdentity, lease }: LeaderElection): string {
  return leaderIdentity
    ? `it is held by ${leaderIdentity}`
    : `its Lease was deleted, so the earlier holder gets ${lease?.spec.leaseDurationSeconds} s to stop`;
}
