/**
 * Runs admission webhooks and policies for subresource requests that do not write an object directly. There
 * are two types: connections (exec, attach, port-forward, proxy), and POSTs of a body such as an Eviction.
 * Admission receives the connection options or the posted body as the request's object. It can reject such a
 * request but cannot modify it.
 */
import { apiVersionOf } from '../../../kinds/names.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import { attachRequestOf, execRequestOf, portsOf } from '../../../meta/streams/stream-requests.ts';
import type { Call, VerbFunction } from '../../call.ts';
import { reviewOf } from './review.ts';
import type { GroupVersionKind } from './subject.ts';

type ReadOptions = (query: URLSearchParams, path: Call['path']) => object;

/**
 * Describes what admission webhooks receive for exec, attach, portforward and proxy requests. These requests
 * have no body, so `read` builds an options object from the URL.
 *
 * The kind of that object is the target's kind followed by `suffix`. For example, an exec request has
 * PodExecOptions for a Pod and TaskExecOptions for a Task.
 */
const connections: Readonly<Record<string, { suffix: string; read: ReadOptions }>> = {
  exec: { suffix: 'ExecOptions', read: (query) => ({ ...execRequestOf(query), ...containerIn(query) }) },
  attach: {
    suffix: 'AttachOptions',
    read: (query) => ({ ...attachRequestOf(query), ...containerIn(query) }),
  },
  portforward: {
    suffix: 'PortForwardOptions',
    read: (query) => (query.has('ports') || query.has('port') ? { ports: portsOf(query) } : {}),
  },
  proxy: { suffix: 'ProxyOptions', read: (_query, { proxied }) => (proxied ? { path: proxied } : {}) },
};

function containerIn(query: URLSearchParams): object {
  const container = query.get('container');
  return container === null ? {} : { container };
}

/**
 * Wraps the handler of a connection subresource so that it runs only after admission allows the CONNECT
 * request.
 */
export function withConnectAdmission(handle: VerbFunction): VerbFunction {
  return async (call) => {
    const { path, query, served } = call;
    const { suffix, read } = connections[path.subresource ?? '']!;
    const { group, version, kind } = served.kind;
    const part = { group, version, kind: kind + suffix };
    await reviewOf(call, 'CONNECT', { part })?.checkFixed({ object: partObject(part, read(query, path)) });
    return handle(call);
  };
}

/**
 * Wraps a subresource handler so that it runs only after admission allows the posted body. `part` is the kind
 * of that body, such as Eviction.
 */
export function withPostAdmission(
  part: GroupVersionKind,
  handle: VerbFunction,
  bodyOf: (call: Call) => unknown,
): VerbFunction {
  return async (call) => {
    await reviewOf(call, 'CREATE', { part })?.checkFixed({ object: partObject(part, bodyOf(call)) });
    return handle(call);
  };
}

function partObject(part: GroupVersionKind, fields: unknown): AnyObject {
  return { kind: part.kind, apiVersion: apiVersionOf(part), ...(fields as object) } as AnyObject;
}
