/**
 * Builds a custom scheduler (a Mesos framework) that receives resource offers and launches tasks on them. It
 * uses the Mesos scheduler API, so it works with both `gantry mesos` and an Apache Mesos master.
 *
 *   await framework({ name: 'crawler' })
 *     .onOffers((offers, { launch }) => launch(offers[0], [{ id: 'first', command: 'date', requests: { cpu: 0.1 } }]))
 *     .onStatus(({ id, phase }) => console.log(id, phase))
 *     .run();
 */

import type { FrameworkHandlers, FrameworkOptions, Handler } from './framework-options.ts';
import { FrameworkSession } from './framework-session.ts';
import type { FrameworkOffer } from './offer.ts';
import type { TaskUpdate } from './task-launch.ts';

/** Registers a framework's event handlers. Each event has one handler; registering another replaces it. */
export interface FrameworkProgram {
  /** Sets the handler that is called after each subscription to the master, including reconnects. */
  onRegistered(handler: Handler<{ id: string }>): this;
  onOffers(handler: Handler<readonly FrameworkOffer[]>): this;
  /** Sets the handler that is called when the master withdraws an offer. */
  onRescinded(handler: Handler<{ offerId: string }>): this;
  /**
   * Sets the handler for task status updates, which are delivered one at a time. An update may be
   * redelivered, for example after a reconnect or if the handler throws.
   */
  onStatus(handler: Handler<TaskUpdate>): this;
  /** Sets the handler for messages from executors. */
  onMessage(handler: Handler<{ node: string; executor: string; data: Buffer }>): this;
  /** Sets the handler that is called when a node or an executor is lost. */
  onLost(handler: Handler<{ node: string; executor?: string }>): this;
  /**
   * Sets the error handler. It is called when another handler throws, and when the Mesos master rejects a
   * call. In both cases the framework keeps running. By default, errors are logged.
   */
  onError(handler: Handler<Error>): this;
  /**
   * Runs the framework until `finish` is called or `signal` aborts, and resubscribes whenever the connection
   * is lost. Throws ApiError if the master rejects the framework.
   */
  run(signal?: AbortSignal): Promise<void>;
}

export function framework(options: FrameworkOptions): FrameworkProgram {
  const handlers: FrameworkHandlers = {};
  const on =
    <Name extends keyof FrameworkHandlers>(name: Name) =>
    (handler: FrameworkHandlers[Name]): FrameworkProgram => {
      handlers[name] = handler;
      return itself;
    };
  const itself = {
    onRegistered: on('registered'),
    onOffers: on('offers'),
    onRescinded: on('rescinded'),
    onStatus: on('status'),
    onMessage: on('message'),
    onLost: on('lost'),
    onError: on('error'),
    run: (signal?: AbortSignal) => new FrameworkSession(options, handlers).run(signal),
  } as FrameworkProgram;
  return itself;
}
