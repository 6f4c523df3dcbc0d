/** Decides when the listener starts to serve a request. */
import type { EventEmitter } from 'node:events';
import type { RequestListener } from 'node:http';

/** How many waiting connections the server accepts before it starts the next group of requests. */
const acceptsPerGroup = 8;

/**
 * Starts all requests that arrive in one turn of the event loop together, at its end. They then take each step of
 * the pipeline one after another, while that step's code is in the CPU's caches (design 0092). By then a small
 * body has also arrived, and needs no timer and no stream.
 */
export function inGroups(server: EventEmitter, serve: RequestListener): RequestListener {
  let waiting: Parameters<RequestListener>[] = [];
  let hasAccepted = false;
  server.on('connection', () => {
    hasAccepted = true;
  });
  const serveAll = (turnsWaited = 0): void => {
    // Node.js accepts one connection per turn, so the long turns of a busy server would lock out new clients.
    if (hasAccepted && turnsWaited < acceptsPerGroup) {
      hasAccepted = false;
      setImmediate(() => serveAll(turnsWaited + 1));
      return;
    }
    const group = waiting;
    waiting = [];
    for (const [raw, response] of group) serve(raw, response);
  };
  return (raw, response) => {
    if (waiting.push([raw, response]) === 1) setImmediate(serveAll);
  };
}
