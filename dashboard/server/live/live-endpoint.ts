/** Serves the WebSocket at `/live`, over which a browser tab subscribes to queries (protocol/live.ts). */
import {
  catchError,
  concat,
  defer,
  distinctUntilChanged,
  ignoreElements,
  map,
  type Observable,
  of,
  repeat,
  type Subscription,
} from 'rxjs';
import { type WebSocket, WebSocketServer } from 'ws';
import { ApiError, asApiError } from '../../../api/meta/api-error.ts';
import type { Clock } from '../../../lib/clock.ts';
import { after } from '../../../operations/watch/streams.ts';
import { heartbeatMs, liveProtocol, maxSubscriptions, type ServerMessage } from '../../protocol/live.ts';
import type { AuthenticatedViewer } from '../authenticator.ts';
import { fieldsIn, invalid, optionalCount } from '../request-fields.ts';
import type { SocketEndpoint, Upgrade } from '../upgrade.ts';
import { Collections } from './collections.ts';
import { recheckMs } from './list-permissions.ts';
import { Outbox } from './outbox.ts';
import { readQuery } from './read-query.ts';
import type { ViewContext } from './sources.ts';
import { viewOf } from './views.ts';

const maxSocketsPerViewer = 50;
const maxMissedHeartbeats = 6;
const retryMs = 1000;
const policyViolation = 1008;

export class LiveEndpoint implements SocketEndpoint {
  readonly protocol = liveProtocol;
  readonly #clock: Clock;
  readonly #collections: Collections;
  /** The ID of the viewer of each open socket. */
  readonly #sockets = new Map<WebSocket, string>();
  // Browsers never send pings, and answers to them would bypass the outbox.
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    autoPong: false,
    maxPayload: 16 * 1024,
    handleProtocols: () => liveProtocol,
  });

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#collections = new Collections(clock);
  }

  accept({ request, socket, head }: Upgrade, viewer: AuthenticatedViewer): void {
    if ([...this.#sockets.values()].filter((id) => id === viewer.id).length >= maxSocketsPerViewer)
      throw new ApiError(
        'TooManyRequests',
        `${maxSocketsPerViewer} dashboard tabs are open; close some of them`,
      );
    this.#server.handleUpgrade(request, socket, head, (browser) => {
      this.#sockets.set(browser, viewer.id);
      browser.on('error', () => browser.terminate()).once('close', () => this.#sockets.delete(browser));
      serveTab(browser, { viewer, clock: this.#clock, collections: this.#collections });
    });
  }

  close(): void {
    this.#collections.close();
  }
}

function serveTab(browser: WebSocket, context: ViewContext): void {
  const outbox = new Outbox<number | 'heartbeat'>((text, onSent) => browser.send(text, onSent));
  const subscriptions = new Map<number, Subscription>();
  const receive = (text: string): void => {
    const fields = fieldsIn(text);
    const id = optionalCount(fields, 'id');
    if (id === undefined) throw invalid('id', 'is required');
    subscriptions.get(id)?.unsubscribe();
    subscriptions.delete(id);
    outbox.drop(id);
    if (fields['query'] === undefined) return;
    if (subscriptions.size >= maxSubscriptions)
      throw new ApiError('BadRequest', `a tab may have at most ${maxSubscriptions} subscriptions`);
    subscriptions.set(
      id,
      messagesOf(id, fields['query'], context).subscribe((message) => outbox.put(id, message)),
    );
  };
  let missed = 0;
  const heartbeats = after(context.clock, heartbeatMs)
    .pipe(repeat())
    .subscribe(() => {
      if (++missed > maxMissedHeartbeats) return browser.terminate();
      if (browser.bufferedAmount === 0) browser.ping();
      outbox.put('heartbeat', '{}');
    });
  browser.on('pong', () => {
    missed = 0;
  });
  browser.on('message', (data) => {
    try {
      receive(String(data));
    } catch (error) {
      browser.close(policyViolation, asApiError(error).message.slice(0, 100));
    }
  });
  browser.once('close', () => {
    for (const subscription of [heartbeats, ...subscriptions.values()]) subscription.unsubscribe();
  });
}

/** Emits each new result or error of a query as JSON. Never ends, because any error may go away. */
function messagesOf(id: number, query: unknown, context: ViewContext): Observable<string> {
  return defer(() => viewOf(readQuery(query), context)).pipe(
    map((result): ServerMessage => ({ id, result })),
    catchError((error: unknown) => {
      const { reason, message, status } = asApiError(error);
      const isTransient = status >= 500 || status === 429;
      const pause = after(context.clock, isTransient ? retryMs : recheckMs).pipe(ignoreElements());
      return concat(of<ServerMessage>({ id, error: { reason, message, isTransient } }), pause);
    }),
    repeat(),
    map((message) => JSON.stringify(message)),
    distinctUntilChanged(),
  );
}
