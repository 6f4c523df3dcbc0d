/**
 * Middleware that wraps every call of a client. It has two uses. The first is write fencing, which blocks the
 * writes of a controller that is no longer allowed to write. The second is fault injection in tests.
 */
import type { Resource } from '../api/kinds/resources.ts';
import type { KubeObject } from '../api/meta/object-meta.ts';
import type { Client, ObjectKey } from './client.ts';

export type Verb =
  | 'get'
  | 'list'
  | 'watch'
  | 'create'
  | 'update'
  | 'updateStatus'
  | 'patch'
  | 'delete'
  | 'transact'
  | 'commit'
  | 'raw'
  | 'stream';

export interface ClientCall {
  verb: Verb;
  /** Whether the call may modify state on the server. */
  writes: boolean;
  resource?: Resource<KubeObject>;
  key?: Partial<ObjectKey>;
  /** The request path. Set only for calls of the client's `raw` and `stream` methods. */
  path?: string;
}

export interface Interception {
  /** Wraps every non-streaming call. It may invoke `proceed` any number of times, or not at all. */
  call?: <R>(call: ClientCall, proceed: () => Promise<R>) => Promise<R>;
  /** Intercepts the client's streaming methods, `watch` and `stream`. */
  stream?: <R>(call: ClientCall, open: () => AsyncIterable<R>) => AsyncIterable<R>;
}

export function interceptClient(inner: Client, interception: Interception): Client {
  const around = interception.call ?? ((_call, proceed) => proceed());
  const aroundStream = interception.stream ?? ((_call, open) => open());
  const read = (verb: Verb, resource?: Resource<KubeObject>, key?: Partial<ObjectKey>): ClientCall => ({
    verb,
    writes: false,
    ...(resource ? { resource } : {}),
    ...(key ? { key } : {}),
  });
  const write: typeof read = (...call) => ({ ...read(...call), writes: true });
  return {
    get: (resource, key, parameters) =>
      around(read('get', resource, key), () => inner.get(resource, key, parameters)),
    list: (resource, parameters) => around(read('list', resource), () => inner.list(resource, parameters)),
    watch: (resource, parameters) =>
      aroundStream(read('watch', resource), () => inner.watch(resource, parameters)),
    create: (resource, draft, parameters) =>
      around(write('create', resource, metadataOf(draft)), () => inner.create(resource, draft, parameters)),
    update: (resource, object, parameters) =>
      around(write('update', resource, metadataOf(object)), () => inner.update(resource, object, parameters)),
    updateStatus: (resource, object, parameters) =>
      around(write('updateStatus', resource, metadataOf(object)), () =>
        inner.updateStatus(resource, object, parameters),
      ),
    patch: (resource, key, patch, parameters) =>
      around(write('patch', resource, key), () => inner.patch(resource, key, patch, parameters)),
    delete: (resource, key, parameters) =>
      around(write('delete', resource, key), () => inner.delete(resource, key, parameters)),
    transact: (writes, parameters) =>
      around(write('transact', writes[0]?.resource), () => inner.transact(writes, parameters)),
    commit: (plan) => around(write('commit'), () => inner.commit(plan)),
    raw: (path, options) => {
      const writes = options?.method !== undefined && options.method !== 'GET';
      return around({ verb: 'raw', writes, path }, () => inner.raw(path, options));
    },
    stream: (path, signal, accept) =>
      aroundStream({ verb: 'stream', writes: false, path }, () => inner.stream(path, signal, accept)),
  };
}

function metadataOf(object: unknown): Partial<ObjectKey> | undefined {
  return (object as Partial<KubeObject>).metadata;
}

/**
 * Returns a client that calls `check` before each write. If `check` throws, the write is not sent and fails
 * with that error.
 */
export function fencedClient(client: Client, check: () => void): Client {
  return interceptClient(client, {
    call: async (call, proceed) => {
      if (call.writes) check();
      return proceed();
    },
  });
}
