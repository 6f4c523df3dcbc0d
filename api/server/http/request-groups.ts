/** Decides when the listener starts to serve a request. */

import type { EventEmitter } from 'node:events';
import type { RequestListener } from 'node:http';
import type { Clock } from '../../../lib/clock.ts';
import { afterAccepts } from './after-accepts.ts';

/**
 * Starts all requests that arrive in one turn of the event loop together, at its end. They then take each step of
 * the pipeline one after another, while that step's code is in the CPU's caches (design 0092). By then a small
 * body has also arrived, and needs no timer and no stream.
 */
export function inGroups(server: EventEmitter, clock: Clock, serve: RequestListener): RequestListener {
  const waiting: Parameters<RequestListener>[] = [];
  const schedule = afterAccepts(server, clock, () => {
    for (const [raw, response] of waiting.splice(0)) serve(raw, response);
  });
  return (raw, response) => {
    waiting.push([raw, response]);
    schedule();
  };
}
