/**
 * A scheduler of one's own: is offered room on nodes, and answers with tasks. It speaks Mesos' scheduler API, to
 * `gantry mesos` or to a master of Mesos.
 *
 *   await framework({ name: 'crawler' })
 *     .onOffers((offers, { launch }) => launch(offers[0], [{ id: 'first', command: 'date', requests: { cpu: 0.1 } }]))
 *     .onStatus(({ id, phase }) => console.log(id, phase))
 *     .run();
 */
import { FrameworkSession } from './framework-session.ts';
import type { FrameworkHandlers, FrameworkOptions, Handler } from './framework-terms.ts';
import type { FrameworkOffer } from './offer.ts';
import type { TaskUpdate } from './task-launch.ts';

/** Each event has one handler; one that is set again replaces the one before. */
export interface FrameworkProgram {
  /** Also after each time that the connection was lost. */
  onRegistered(handler: Handler<{ id: string }>): this;
  onOffers(handler: Handler<readonly FrameworkOffer[]>): this;
  /** The offer does not stand any more. */
  onRescinded(handler: Handler<{ offerId: string }>): this;
  /** One after the other. What was told may be told again, as after a lost connection, or when the handler threw. */
  onStatus(handler: Handler<TaskUpdate>): this;
  /** From an executor. */
  onMessage(handler: Handler<{ node: string; executor: string; data: Buffer }>): this;
  /** A node is gone, or one executor on it. */
  onLost(handler: Handler<{ node: string; executor?: string }>): this;
  /** A handler threw, or the master refused a call; it goes on. Default: logged. */
  onError(handler: Handler<Error>): this;
  /**
   * Resolves after `finish`, or when `signal` aborts. Subscribes again whenever the connection is lost. Throws ApiError
   * when the master will not have it.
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
