/**
 * The dashboard's server: the pages of web/, and what they show of the cluster, read with the rights of who looks, which its
 * buttons act with, too.
 *
 *   GET /, /main.js, /main.css   the pages, for everybody
 *   GET /api…, /apis…            what they read, as the API server answers
 *   GET /timeline?target=job/web&namespace=…   what `gantry timeline` says of the last day
 *   GET /why/<namespace>/<task> | /why/<namespace>/job/<job>   what `gantry why -o json` says, and `warnings`
 *   GET /actions?target=job/web&namespace=…    the names of what the viewer may do to it
 *   POST /actions                              an ActionRequest; see action-response.ts for the response
 *   a WebSocket to /shell/<namespace>/<task>/<container>
 *
 * Whoever asks for more than the pages needs a key, as a bearer token. Whose it is, the door says.
 */

import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { Job, Task } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import {
  endOf,
  type HttpRequest,
  type HttpServer,
  httpServer,
  onUpgrade,
  queryOf,
} from '../../client/transport/http-server.ts';
import type { Clock } from '../../lib/clock.ts';
import { explain } from '../../operations/why/explain.ts';
import { explanationJson } from '../../operations/why/explanation-json.ts';
import { actionResponse } from './action-response.ts';
import { type Door, keyOf } from './door.ts';
import { mostActionBytes, readAction } from './read-action.ts';
import { SharedAnswers } from './shared-answers.ts';
import { acceptShell } from './shell.ts';
import type { About, Viewer } from './viewer.ts';

export interface DashboardSetting {
  door: Door;
  /** Where the built pages are. */
  files: string;
  signal: AbortSignal;
  clock: Clock;
  /** Paths of further routes, which need no key. */
  open?: readonly string[];
}

/** By path: the file and its type. */
const pages: ReadonlyMap<string, [file: string, type: string]> = new Map([
  ['/', ['index.html', 'text/html; charset=utf-8']],
  ['/main.js', ['main.js', 'text/javascript; charset=utf-8']],
  ['/main.css', ['main.css', 'text/css; charset=utf-8']],
  ['/shell.html', ['shell.html', 'text/html; charset=utf-8']],
  ['/shell.js', ['shell.js', 'text/javascript; charset=utf-8']],
  ['/shell.css', ['shell.css', 'text/css; charset=utf-8']],
]);
const own = '/apis/gantry.dev/v1';
const inNamespaces = ['jobs', 'tasks', 'workflows', 'cronjobs', 'frameworks'];
/** The objects that the pages ask the API server for: the same for all who may read them. */
const readable = [
  '/api/v1/nodes',
  '/api/v1/nodes/:name',
  '/api/v1/namespaces/:namespace/events',
  '/apis/metrics.k8s.io/v1beta1/nodes',
  ...inNamespaces.flatMap((kind) => [`${own}/${kind}`, `${own}/namespaces/:namespace/${kind}`]),
  `${own}/queues`,
  `${own}/queues/:name`,
  ...['jobs', 'frameworks', 'tasks'].map((kind) => `${own}/namespaces/:namespace/${kind}/:name`),
];
/** With one of these the response depends on the reader: not everyone may see an earlier namespace of the same name. */
const pastParameters = ['at', 'versions', 'resourceVersion', 'continue'];
const logPath = `${own}/namespaces/:namespace/tasks/:name/log`;
const policy =
  "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
const headers = {
  'cache-control': 'no-store',
  'content-security-policy': policy,
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
};

/** It does not listen yet. Bodies come to its routes as text. */
export function dashboardServer(setting: DashboardSetting): HttpServer {
  const server = httpServer({
    admit: (request) => admit(request, setting),
    headers,
    bodyLimitBytes: mostActionBytes,
  });
  server.removeAllContentTypeParsers();
  server.addContentTypeParser(
    'application/json',
    { parseAs: 'string' },
    async (_request: HttpRequest, text: string) => text,
  );
  // What is asked of the API server is no other path than the one that was let in here.
  server.addHook('preHandler', async ({ is404, params, url }) => {
    const isName = (part: unknown): boolean => /^\w[\w.-]*$/.test(String(part));
    if (!is404 && !Object.values(Object(params)).every(isName)) throw notShown(url);
  });
  const answers = new SharedAnswers(setting.clock);
  servePages(server, setting.files, answers);
  serveObjects(server, setting, answers);
  serveQuestions(server, setting, answers);
  serveActions(server, setting.door);
  server.setNotFoundHandler(({ url }) => {
    throw notShown(url);
  });
  onUpgrade(server, (request, socket, head) => void acceptShell({ request, socket, head }, setting.door));
  return server;
}

/** Whoever has a key may act, from the dashboard's own pages. Browsers say truly where a request comes from. */
function admit(request: IncomingMessage, { door, open = [] }: DashboardSetting): void {
  const { method, url = '' } = request;
  const origin = door.originOf(request);
  const [path = ''] = url.split('?', 1);
  const isOpen = open.includes(path);
  const isAction = method === 'POST' && (isOpen || path === '/actions');
  if (method !== 'GET' && !isAction)
    throw new ApiError('MethodNotAllowed', 'the dashboard reads, and does what its buttons say');
  if (!pages.has(path) && !isOpen) door.requireKey(keyOf(request));
  if (isAction && request.headers.origin !== origin)
    throw new ApiError('Forbidden', `only pages of ${origin} may act`);
}

function servePages(server: HttpServer, files: string, answers: SharedAnswers): void {
  for (const [path, [file, type]] of pages)
    server.get(path, async (_request, reply) => {
      // A terminal writes its own styles; nothing else is on that page.
      if (file === 'shell.html')
        reply.header('content-security-policy', `${policy}; style-src 'self' 'unsafe-inline'`);
      reply.type(type).header('cache-control', 'no-cache');
      return answers.send(reply, () => readFile(join(files, file)));
    });
}

function serveObjects(server: HttpServer, { door, signal }: DashboardSetting, answers: SharedAnswers): void {
  for (const path of readable)
    server.get(path, async (request, reply) => {
      const { id, client } = await door.viewerOf(keyOf(request));
      const make = () => read(client, request.url, signal);
      reply.type('application/json');
      const isPast = pastParameters.some((name) => queryOf(request).has(name));
      return isPast ? answers.send(reply, make, id) : answers.sendToReader(reply, make, id);
    });
  server.get(logPath, async (request, reply) => {
    const { client } = await door.viewerOf(keyOf(request));
    const { pathname, search } = new URL(request.url, 'http://dashboard');
    // As it comes: logs may go on for long.
    return reply.send(Readable.from(client.stream(`${pathname}${search}`, endOf(reply))));
  });
}

/** What these answer depends on who asks. */
function serveQuestions(
  server: HttpServer,
  { door, signal, clock }: DashboardSetting,
  answers: SharedAnswers,
): void {
  const serve = <Params = unknown>(
    path: string,
    make: (request: HttpRequest<{ Params: Params }>, viewer: Viewer) => Promise<Buffer | string>,
  ) =>
    server.get<{ Params: Params }>(path, async (request, reply) => {
      const viewer = await door.viewerOf(keyOf(request));
      return answers.send(reply.type('application/json'), () => make(request, viewer), viewer.id);
    });
  serve('/measurements', ({ url }, { client }) => read(client, url, signal));
  serve('/timeline', async (request, { timeline }) => JSON.stringify(await timeline(aboutIn(request))));
  serve('/actions', async (request, { allowedActions }) => {
    const { target, ...about } = aboutIn(request);
    if (target === undefined) throw new ApiError('BadRequest', 'target: want an object such as job/web');
    return JSON.stringify(await allowedActions({ ...about, target }));
  });
  const serveWhy = (path: string, { kind }: { kind: string }) =>
    serve<Record<'namespace' | 'name', string>>(path, async ({ params: { namespace, name } }, { client }) => {
      const object = { kind, name, text: `${kind.toLowerCase()}/${name}` };
      const warnings: string[] = [];
      const onWarning = (message: string): void => void warnings.push(message);
      return explanationJson(await explain(object, { client, clock, namespace, onWarning }), warnings);
    });
  serveWhy('/why/:namespace/:name', Task);
  serveWhy('/why/:namespace/job/:name', Job);
}

/** Pages name the properties that they show, at any depth: nothing else is sent. */
async function read(client: Client, url: string, signal: AbortSignal): Promise<Buffer | string> {
  const { pathname, searchParams } = new URL(url, 'http://dashboard');
  const shown = searchParams.get('properties');
  searchParams.delete('properties');
  const answer = await buffer(client.stream(`${pathname}?${searchParams}`, signal));
  return shown === null ? answer : JSON.stringify(JSON.parse(answer.toString()), shown.split(','));
}

function serveActions(server: HttpServer, door: Door): void {
  server.post<{ Body: string | undefined }>('/actions', async (request, reply) => {
    const { runAction } = await door.viewerOf(keyOf(request));
    const action = readAction(request.body ?? '');
    const body = await actionResponse((observer) => runAction(action, observer));
    return reply.type('text/plain; charset=utf-8').send(body);
  });
}

function aboutIn(request: HttpRequest): About {
  const query = queryOf(request);
  return { target: query.get('target') ?? undefined, namespace: query.get('namespace') ?? undefined };
}

function notShown(url: string): ApiError {
  return new ApiError('NotFound', `the dashboard does not show ${url}`);
}
