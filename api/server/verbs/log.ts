/** GET tasks/{name}/log: the API server fetches the text from the node's agent and passes it on as it comes. */

import { names } from '../../kinds/names.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import { simulatedLabel } from '../../kinds/nodes/node-labels.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import { dnsLabelError, dnsSubdomainError } from '../../meta/names.ts';
import { flagOf } from '../../meta/query-values.ts';
import { agentClient, agentUrl, type TaskRoute, taskUrlOn } from '../agents/task-ports.ts';
import type { Call } from '../call.ts';
import { type ApiResponse, bytesResponse } from '../http/request.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { pastBegins, readOf } from '../writes/former-namespaces.ts';
import { containerOf, runningTaskOf } from './task-container.ts';

const passedOn = [
  'follow',
  'followRestarts',
  'tailLines',
  'sinceSeconds',
  'sinceTime',
  'timestamps',
  'previous',
  'limitBytes',
  'offsetBytes',
  'stream',
  'grep',
];

const maxAsked = 3;

export async function taskLog(call: Call): Promise<ApiResponse> {
  const gone = goneTask(call);
  if (!gone) return logOf(call, { task: await runningTaskOf(call) });
  return logOf(call, { task: gone, notBefore: await pastBegins(call.backend, readOf(call)) });
}

interface WantedLog {
  task: Task;
  /** The agent refuses the log of a task that is older: it belonged to an earlier namespace of the same name. */
  notBefore?: string | undefined;
}

/**
 * With `uid` and `node`, as the journal tells them: a task that is not there any more. Its node has the log, and the names of its
 * containers.
 */
function goneTask({ backend, query, path, served }: Call): Task | undefined {
  const uid = validParameter(query, 'uid', dnsLabelError);
  const nodeName = validParameter(query, 'node', dnsSubdomainError);
  if (uid === undefined || nodeName === undefined) return undefined;
  const { namespace = '', name = '' } = path;
  const present = backend.cache.kind(served.kind).get(`${namespace}/${name}`);
  if (present?.parse().metadata.uid === uid) return undefined;
  const containers = [{ name: validParameter(query, 'container', dnsLabelError) ?? 'main' }];
  return { metadata: { namespace, name, uid }, spec: { nodeName, containers } } as unknown as Task;
}

/** Undefined when the parameter is absent or empty. Throws ApiError BadRequest. */
function validParameter(
  query: URLSearchParams,
  name: string,
  problemOf: (value: string) => string | undefined,
): string | undefined {
  const value = query.get(name) || undefined;
  const problem = value && problemOf(value);
  if (problem) throw new ApiError('BadRequest', `invalid ${name} ${JSON.stringify(value)}: ${problem}`);
  return value;
}

async function logOf(call: Call, wanted: WantedLog): Promise<ApiResponse> {
  const text = await ownLog(call, wanted).catch(async (error: unknown) => {
    const copy = hasReason(error, 'NotFound', 'ServiceUnavailable') && (await copiedLog(call, wanted));
    if (copy) return copy;
    throw error;
  });
  const response = bytesResponse(200, text, { 'content-type': 'text/plain; charset=utf-8' });
  return { ...response, messages: 'chunks' };
}

async function ownLog(call: Call, { task, notBefore }: WantedLog): Promise<AsyncIterable<Buffer>> {
  const { backend, request } = call;
  const url = agentUrl(backend, task, { ...logRoute(call, task), what: 'logs' });
  return agentClient(backend).stream(withQuery(call, url, notBefore), request.signal);
}

/**
 * The node is gone, or has let go of the log: the others may have copies, as agents with `--log-archive` write them to one place. A few are
 * asked, as one may have just died. Undefined: there is none.
 */
async function copiedLog(
  call: Call,
  { task, notBefore }: WantedLog,
): Promise<AsyncIterable<Buffer> | undefined> {
  const { backend, request, query } = call;
  if (flagOf(query, 'follow') || !backend.nodeClient || !task.metadata.uid) return undefined;
  for (const node of someReadyNodes(backend.cache)) {
    const url = taskUrlOn(node, task, logRoute(call, task));
    url.searchParams.set('copied', 'true');
    const copy = await backend.nodeClient
      .stream(withQuery(call, url, notBefore), request.signal)
      .catch(() => undefined);
    if (copy) return copy;
  }
  return undefined;
}

function someReadyNodes(cache: WatchCache): Node[] {
  const found: Node[] = [];
  for (const object of cache.kind(names.Node).list()) {
    const node = object.parse() as unknown as Node;
    const isReal = node.metadata.labels?.[simulatedLabel] === undefined;
    if (isReal && isConditionTrue(node.status.conditions, 'Ready')) found.push(node);
    if (found.length === maxAsked) break;
  }
  return found;
}

function logRoute({ query }: Call, task: Task): TaskRoute {
  return { route: 'logs', container: containerOf(task, query.get('container')) };
}

function withQuery({ query }: Call, url: URL, notBefore: string | undefined): URL {
  if (notBefore !== undefined) url.searchParams.set('notBefore', notBefore);
  for (const parameter of passedOn) {
    const value = query.get(parameter);
    if (value !== null) url.searchParams.set(parameter, value);
  }
  return url;
}
