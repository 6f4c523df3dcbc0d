/** Subscribes components to queries, whose results the server sends whenever they change. */
import { BehaviorSubject, EMPTY, filter, finalize, Observable, scan, switchMap, tap } from 'rxjs';
import type { ClientMessage, LiveQuery, ServerMessage, Views } from '../../protocol/live.ts';
import { currentKey, hasLogin } from '../login/key.ts';
import { renewLogin } from '../login/provider.ts';
import { type Connection, connections, recoveries } from './connection.ts';
import { type Loadable, useObserved } from './observed.ts';

/** The error of each subscription that shows outdated data, because the cluster does not answer. */
export const outdated = new BehaviorSubject<ReadonlyMap<number, string>>(new Map());

let lastId = 0;

export function useLive<View extends keyof Views>(
  view: View,
  query: Views[View]['query'],
): Loadable<Views[View]['result']> {
  const whole = { view, ...query } as LiveQuery;
  return useObserved(() => live<Views[View]['result']>(whole), JSON.stringify(whole)) ?? {};
}

function live<T>(query: LiveQuery): Observable<Loadable<T>> {
  const id = ++lastId;
  return connections.pipe(
    switchMap((connection) => (connection ? subscribe(connection, { id, query }) : EMPTY)),
    scan(
      ({ data }: Loadable<T>, { result, error }): Loadable<T> => ({
        data: error?.isTransient ? data : (result as T),
        error,
      }),
      {},
    ),
    tap(({ data, error }) => {
      if (!error && outdated.value.size === 1 && outdated.value.has(id)) recoveries.next();
      markOutdated(id, data ? error?.message : undefined);
    }),
    finalize(() => markOutdated(id, undefined)),
  );
}

function subscribe({ socket, messages }: Connection, request: ClientMessage): Observable<ServerMessage> {
  const key = currentKey();
  const send = (message: ClientMessage): void => {
    if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
  };
  const answers = messages.pipe(
    filter(({ id }) => id === request.id),
    filter(({ error }) => {
      // Drop the error and renew the login, so that the page keeps its content, such as an open editor.
      const hasExpired = hasLogin && error?.reason === 'Unauthorized';
      if (hasExpired) void renewLogin(key);
      return !hasExpired;
    }),
  );
  return new Observable((subscriber) => {
    send(request);
    subscriber.add(() => send({ id: request.id }));
    return answers.subscribe(subscriber);
  });
}

function markOutdated(id: number, message: string | undefined): void {
  if (outdated.value.get(id) === message) return;
  const next = new Map(outdated.value);
  if (message === undefined) next.delete(id);
  else next.set(id, message);
  outdated.next(next);
}
