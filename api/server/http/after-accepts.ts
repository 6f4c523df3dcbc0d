/**
 * Delays work until the server has accepted the waiting connections. Node.js accepts one connection per turn of
 * the event loop, so the long turns of a busy server would lock out new clients.
 */
import type { EventEmitter } from 'node:events';
import type { Clock } from '../../../lib/clock.ts';

/** If connections keep arriving, the work runs after both have passed. */
const longestDelay = { turns: 8, ms: 25 };

/** Returns a function that schedules `work` for the end of a turn. Calls before the work runs have no effect. */
export function afterAccepts(server: EventEmitter, clock: Clock, work: () => void): () => void {
  let hasAccepted = false;
  let isScheduled = false;
  server.on('connection', () => {
    hasAccepted = true;
  });
  const check = (turns: number, sinceMs: number): void => {
    if (hasAccepted && (turns < longestDelay.turns || clock.monotonicMs() - sinceMs < longestDelay.ms)) {
      hasAccepted = false;
      setImmediate(check, turns + 1, sinceMs);
      return;
    }
    isScheduled = false;
    work();
  };
  return () => {
    if (!isScheduled) setImmediate(check, 0, clock.monotonicMs());
    isScheduled = true;
  };
}
