/** The tab's one WebSocket to the dashboard's server. It reconnects after a failure, and when the login changes. */
import {
  BehaviorSubject,
  catchError,
  concat,
  defer,
  distinctUntilChanged,
  EMPTY,
  fromEvent,
  ignoreElements,
  map,
  Observable,
  of,
  repeat,
  Subject,
  share,
  shareReplay,
  startWith,
  switchMap,
  timeout,
  timer,
} from 'rxjs';
import { heartbeatMs, liveProtocol, type ServerMessage } from '../../protocol/live.ts';
import { currentKey } from '../login/key.ts';
import { authenticatedRequest } from './authenticated-request.ts';
import { RequestError } from './request.ts';

export interface Connection {
  socket: WebSocket;
  messages: Observable<ServerMessage>;
}

const reconnectMs = 1500;

/** Why the connection is down, or undefined while it is up. */
export const outage = new BehaviorSubject<string | undefined>(undefined);
/** Emits when the connection or the cluster is back, so that other requests can be repeated. */
export const recoveries = new Subject<void>();

/** Emits each connection when it opens, and undefined when it is lost. */
export const connections: Observable<Connection | undefined> = fromEvent(window, 'storage').pipe(
  startWith(undefined),
  map(currentKey),
  distinctUntilChanged(),
  switchMap((key) =>
    concat(
      connect(key).pipe(catchError(() => EMPTY)),
      of(undefined),
      defer(explainOutage).pipe(ignoreElements()),
    ).pipe(repeat({ delay: () => timer(reconnectMs) })),
  ),
  shareReplay({ bufferSize: 1, refCount: true }),
);

function connect(key: string): Observable<Connection> {
  return new Observable((subscriber) => {
    const socket = new WebSocket(new URL('live', location.href).href.replace(/^http/, 'ws'), [
      liveProtocol,
      encodeURIComponent(key),
    ]);
    const messages = fromEvent<MessageEvent<string>>(socket, 'message').pipe(
      map(({ data }): ServerMessage => JSON.parse(data)),
      share(),
    );
    subscriber.add(messages.pipe(timeout(2.5 * heartbeatMs), ignoreElements()).subscribe(subscriber));
    socket.onclose = () => subscriber.complete();
    socket.onopen = () => {
      subscriber.next({ socket, messages });
      if (outage.value !== undefined) recoveries.next();
      outage.next(undefined);
    };
    return () => socket.close();
  });
}

/** Finds out why the WebSocket failed, which browsers hide, with an HTTP request. That also renews an expired login. */
async function explainOutage(): Promise<void> {
  const lost = 'the connection to the dashboard server was lost';
  outage.next(outage.value ?? lost);
  await authenticatedRequest('/kinds', { signal: AbortSignal.timeout(heartbeatMs) }).catch(
    (error: unknown) => {
      if (outage.value !== undefined)
        outage.next(error instanceof RequestError && error.isUnauthorized ? error.message : lost);
    },
  );
}
