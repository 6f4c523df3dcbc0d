/** Decides when the listener starts to serve a request. */
import type { EventEmitter } from 'node:events';
import type { Clock } from '../../../lib/clock.ts';

/**
 * Node.js accepts one connection per turn of the event loop, so the long turns of a busy server would lock out new
 * clients. While connections keep arriving, the next group of requests therefore waits for as long as the previous
 * group took to serve, but for at least `minTurns` turns and otherwise at most `maxMs`.
 */
const acceptPause = { minTurns: 8, maxMs: 250 };
/** After a failover, thousands of watches arrive at once. A lease renewal waits for at most this many of them. */
const watchesPerGroup = 200;

/**
 * Starts all requests that arrive in one turn of the event loop together, at its end. They then take each step of
 * the pipeline one after another, while that step's code is in the CPU's caches (design 0092). By then a small
 * body has also arrived, and needs no timer and no stream.
 */
export function inGroups<Request extends { url?: string | undefined }, Response>(
  server: EventEmitter,
  clock: Clock,
  serve: (request: Request, response: Response) => void,
): typeof serve {
  const watches: [Request, Response][] = [];
  const others: [Request, Response][] = [];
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
    const group = others.splice(0).concat(watches.splice(0, watchesPerGroup));
    if (watches.length > 0) schedule();
    for (const [request, response] of group) serve(request, response);
  };
  const schedule = (): void => void setImmediate(() => serveAll(0, clock.monotonicMs()));
  return (request, response) => {
    if (watches.length + others.length === 0) schedule();
    (request.url?.includes('watch=true') ? watches : others).push([request, response]);
  };
}
