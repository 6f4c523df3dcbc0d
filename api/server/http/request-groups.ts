/** Decides when the listener starts to serve a request. */
import type { EventEmitter } from 'node:events';
import type { RequestListener } from 'node:http';
import type { Clock } from '../../../lib/clock.ts';

/**
 * Node.js accepts one connection per turn of the event loop, so the long turns of a busy server would lock out new
 * clients. While connections keep arriving, the next group of requests therefore waits for as long as the previous
 * group took to serve, but for at least `minTurns` turns and otherwise at most `maxMs`.
 */
const acceptPause = { minTurns: 8, maxMs: 250 };

/**
 * Starts all requests that arrive in one turn of the event loop together, at its end. They then take each step of
 * the pipeline one after another, while that step's code is in the CPU's caches (design 0092). By then a small
 * body has also arrived, and needs no timer and no stream.
 */
export function inGroups(server: EventEmitter, clock: Clock, serve: RequestListener): RequestListener {
  let waiting: Parameters<RequestListener>[] = [];
  let hasAccepted = false;
  let pauseMs = 0;
  server.on('connection', () => {
    hasAccepted = true;
  });
  const serveAll = (turnsWaited: number, sinceMs: number): void => {
    const nowMs = clock.monotonicMs();
    if (hasAccepted && (turnsWaited < acceptPause.minTurns || nowMs - sinceMs < pauseMs)) {
      hasAccepted = false;
      setImmediate(serveAll, turnsWaited + 1, sinceMs);
      return;
    }
    setImmediate(() => {
      pauseMs = Math.min(clock.monotonicMs() - nowMs, acceptPause.maxMs);
    });
    const group = waiting;
    waiting = [];
    for (const [raw, response] of group) serve(raw, response);
  };
  return (raw, response) => {
    if (waiting.push([raw, response]) === 1) setImmediate(() => serveAll(0, clock.monotonicMs()));
  };
}
