/**
 * The dashboard's HTTP server. It serves the pages of dashboard/web and their data. All reads and actions use
 * the permissions of the logged-in user.
 *
 *   GET  /, /main.js, /main.css, /chunks/…       the static pages, without authentication
 *   GET  /api…, /apis…                           objects, as the API server returns them
 *   GET  /timeline?target=job/web&namespace=…    the output of `gantry timeline` for the last day
 *   GET  /why/<namespace>/<task>                 the output of `gantry why -o json`, and `warnings`
 *   GET  /why/<namespace>/job/<job>              the same for a job
 *   GET  /clusters, /clusters/<name>             member clusters, and the workloads of one (protocol/clusters.ts)
 *   GET  /catalog                                the templates of applications
 *   GET  /local-urls                             the URLs of a local cluster on this machine
 *   GET  /actions?target=job/web&namespace=…     the actions that the user may take on the target
 *   POST /actions                                runs an action (response format: action-response.ts)
 *   POST /logout                                 stops the watches that use the token
 *   /kinds, /object/…                            see objects/object-routes.ts
 *   WebSocket /live                              lists, objects and problems as they change (protocol/live.ts)
 *   WebSocket /shell/<namespace>/<task>/<container>   an interactive shell in the container
 *
 * All routes except the static pages need a bearer token. When the API server serves the dashboard at `/ui`,
 * this is the user's token for the cluster. The `gantry dashboard` command instead generates its own token at
 * startup.
 */

import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { Readable } from 'node:stream';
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
import { readAll } from '../../lib/read-all.ts';
import { diagnose } from '../../operations/why/diagnose.ts';
import { diagnosisJson } from '../../operations/why/diagnosis.ts';
import { actionResponse } from './action-response.ts';
import { type Authenticator, keyOf } from './authenticator.ts';
import { clusterRows, memberWorkloads } from './clusters.ts';
import type { LiveEndpoint } from './live/live-endpoint.ts';
import { editPath, serveObjectRoutes } from './objects/object-routes.ts';
import { maxActionBytes, readAction } from './read-action.ts';
import { ResponseCache } from './response-cache.ts';
import { shellEndpoint } from './shell.ts';
import { acceptUpgrade } from './upgrade.ts';
import type { About, Viewer } from './viewer.ts';

export interface DashboardServerOptions {
  authenticator: Authenticator;
  /** The directory that contains the built web pages. */
  files: string;
  signal: AbortSignal;
  clock: Clock;
  /** Additional URL paths that the dashboard serves without authentication. */
  open?: readonly string[];
  /** Serves `/live`. The server closes it. */
  live: LiveEndpoint;
}

/** The file name and content type of each static page, by URL path. */
const pages: ReadonlyMap<string, [file: string, type: string]> = new Map([
  ['/', ['index.html', 'text/html; charset=utf-8']],
  ['/main.js', ['main.js', 'text/javascript; charset=utf-8']],
  ['/main.css', ['main.css', 'text/css; charset=utf-8']],
  ['/shell.html', ['shell.html', 'text/html; charset=utf-8']],
  ['/shell.js', ['shell.js', 'text/javascript; charset=utf-8']],
  ['/shell.css', ['shell.css', 'text/css; charset=utf-8']],
]);
/** The scripts that pages load on demand. Their names contain a hash of their content. */
const chunkPath = /^\/chunks\/[\w-]+\.js$/;
const own = '/apis/gantry.dev/v1';
const inNamespaces = ['jobs', 'tasks', 'workflows', 'cronjobs', 'frameworks'];
/**
 * The API paths that the dashboard forwards. The response for each path is the same for every authorized
 * user, so all users can share one cache.
 */
const readable = [
  '/api/v1/nodes',
  '/api/v1/nodes/:name',
  '/api/v1/namespaces/:namespace/events',
  '/apis/metrics.k8s.io/v1beta1/nodes',
  ...inNamespaces.flatMap((kind) => [`${own}/${kind}`, `${own}/namespaces/:namespace/${kind}`]),
  `${own}/queues`,
  `${own}/queues/:name`,
  ...['jobs', 'frameworks', 'tasks', 'workflows'].map((kind) => `${own}/namespaces/:namespace/${kind}/:name`),
];
/**
 * Query parameters that ask for the past state of objects. Users must not share cached responses to such
 * requests, because the result depends on their permissions. For example, suppose that a namespace is deleted
 * and recreated. A user with cluster-wide access can read the history of the old namespace, but a user with
 * access to only the new one cannot.
 */
const pastParameters = ['at', 'versions', 'resourceVersion', 'continue'];
/** A forwarded response is held in memory, and that of a watch would otherwise grow without end. */
const maxResponseMebibytes = 256;
const logPath = `${own}/namespaces/:namespace/tasks/:name/log`;
const policy =
  "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
const headers = {
  'cache-control': 'no-store',
  'content-security-policy': policy,
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
};

/** Creates the server, which is not listening yet. Routes receive request bodies as text. */
export function dashboardServer(setting: DashboardServerOptions): HttpServer {
  const server = httpServer({
    admit: (request) => admit(request, setting),
    headers,
    bodyLimitBytes: maxActionBytes,
  });
  server.removeAllContentTypeParsers();
  server.addContentTypeParser(
    'application/json',
    { parseAs: 'string' },
    async (_request: HttpRequest, text: string) => text,
  );
  // Reject path parameters that could make the forwarded request reach a different API path.
  server.addHook('preHandler', async ({ is404, params, url }) => {
    const isName = (part: unknown): boolean => /^\w[\w.-]*$/.test(String(part));
    if (!is404 && !Object.values(Object(params)).every(isName)) throw notShown(url);
  });
  const cache = new ResponseCache(setting.clock);
  servePages(server, setting.files, cache);
  serveObjects(server, setting, cache);
  servePerUserRoutes(server, setting, cache);
  serveActions(server, setting.authenticator);
  serveObjectRoutes(server, setting.authenticator, setting.clock);
  server.setNotFoundHandler(({ url }) => {
    throw notShown(url);
  });
  const { live, authenticator } = setting;
  server.post('/logout', async (request) => {
    const viewer = await authenticator.viewerOf(keyOf(request));
    await live.logOut(viewer);
    authenticator.forget?.(viewer);
    return {};
  });
  server.addHook('onClose', async () => live.close());
  onUpgrade(server, (request, socket, head) => {
    const endpoint = request.url === '/live' ? live : shellEndpoint;
    void acceptUpgrade({ request, socket, head }, endpoint, authenticator);
  });
  return server;
}

/**
 * Checks the method, bearer token and origin of a request. A request for an action must come from the
 * dashboard's own pages. The Origin header proves this, because scripts in a browser cannot forge it.
 */
function admit(request: IncomingMessage, { authenticator, open = [] }: DashboardServerOptions): void {
  const { method, url = '' } = request;
  const origin = authenticator.originOf(request);
  const [path = ''] = url.split('?', 1);
  const isOpen = open.includes(path);
  const isAction = method === 'POST' && (isOpen || ['/actions', '/logout', editPath].includes(path));
  if (method !== 'GET' && !isAction)
    throw new ApiError(
      'MethodNotAllowed',
      'the dashboard accepts only GET requests, and POST for actions, edits, login and logout',
    );
  if (!pages.has(path) && !chunkPath.test(path) && !isOpen) authenticator.requireKey(keyOf(request));
  if (isAction && request.headers.origin !== origin)
    throw new ApiError(
      'Forbidden',
      `requests that log in or change the cluster are accepted only from the dashboard at ${origin}, but this request has a different or missing Origin header`,
    );
}

function servePages(server: HttpServer, files: string, cache: ResponseCache): void {
  for (const [path, [file, type]] of pages)
    server.get(path, async (_request, reply) => {
      // Allow inline styles in the shell page's Content Security Policy, because its terminal emulator needs
      // them. That page contains nothing but the terminal. All other pages keep the stricter policy.
      if (file === 'shell.html')
        reply.header('content-security-policy', `${policy}; style-src 'self' 'unsafe-inline'`);
      reply.type(type).header('cache-control', 'no-cache');
      return cache.send(reply, () => readFile(join(files, file)));
    });
  server.get<{ Params: { file: string } }>('/chunks/:file', async ({ params, url }, reply) => {
    const script = await readFile(join(files, 'chunks', params.file)).catch(() => {
      throw notShown(url);
    });
    reply.type('text/javascript; charset=utf-8').header('cache-control', 'max-age=31536000, immutable');
    return cache.send(reply, async () => script);
  });
}

function serveObjects(
  server: HttpServer,
  { authenticator, signal }: DashboardServerOptions,
  cache: ResponseCache,
): void {
  for (const path of readable)
    server.get(path, async (request, reply) => {
      const { id, client } = await authenticator.viewerOf(keyOf(request));
      const make = () => read(client, request.url, signal);
      reply.type('application/json');
      const isPast = pastParameters.some((name) => queryOf(request).has(name));
      return isPast ? cache.send(reply, make, id) : cache.sendToReader(reply, make, id);
    });
  server.get(logPath, async (request, reply) => {
    const { client } = await authenticator.viewerOf(keyOf(request));
    const { pathname, search } = new URL(request.url, 'http://dashboard');
    // Stream the response, because a followed log may never end.
    return reply.send(Readable.from(client.stream(`${pathname}${search}`, endOf(reply))));
  });
}

/** Adds the routes whose responses depend on the user, and are therefore cached per user. */
function servePerUserRoutes(
  server: HttpServer,
  { authenticator, signal, clock }: DashboardServerOptions,
  cache: ResponseCache,
): void {
  const serve = <Params = unknown>(
    path: string,
    make: (request: HttpRequest<{ Params: Params }>, viewer: Viewer) => Promise<Buffer | string>,
  ) =>
    server.get<{ Params: Params }>(path, async (request, reply) => {
      const viewer = await authenticator.viewerOf(keyOf(request));
      return cache.send(reply.type('application/json'), () => make(request, viewer), viewer.id);
    });
  serve('/measurements', ({ url }, { client }) => read(client, url, signal));
  serve('/timeline', async (request, { timeline }) => JSON.stringify(await timeline(aboutIn(request))));
  serve('/local-urls', async (_request, { localUrls }) => JSON.stringify((await localUrls?.()) ?? []));
  serve('/catalog', async (_request, { client }) => {
    // An idle dashboard does not need Ajv and CEL, which the parser of templates loads.
    const { listTemplates } = await import('../../operations/apps/templates/catalog.ts');
    return JSON.stringify(await listTemplates(client));
  });
  serve('/clusters', async (request, { client }) =>
    JSON.stringify(await clusterRows(client, aboutIn(request).namespace)),
  );
  serve<{ name: string }>('/clusters/:name', async (request, { client }) => {
    const { namespace } = aboutIn(request);
    return JSON.stringify(
      await memberWorkloads(client, { name: request.params.name, namespace, nowMs: clock.now() }),
    );
  });
  serve('/actions', async (request, { allowedActions }) => {
    const { target, ...about } = aboutIn(request);
    if (target === undefined)
      throw new ApiError('BadRequest', 'target: must have the form TYPE/NAME, such as job/web');
    return JSON.stringify(await allowedActions({ ...about, target }));
  });
  const serveWhy = (path: string, { group, kind }: { group: string; kind: string }) =>
    serve<Record<'namespace' | 'name', string>>(path, async ({ params: { namespace, name } }, { client }) => {
      const object = { group, kind, name, text: `${kind.toLowerCase()}/${name}` };
      return diagnosisJson(await diagnose(object, { client, clock, namespace, withPlacement: true }));
    });
  serveWhy('/why/:namespace/:name', Task);
  serveWhy('/why/:namespace/job/:name', Job);
}

/**
 * Reads a URL from the API server. If the URL has a `properties` query parameter (a comma-separated list),
 * the returned JSON keeps only the properties with those names, at any depth.
 */
async function read(client: Client, url: string, signal: AbortSignal): Promise<Buffer | string> {
  const { pathname, searchParams } = new URL(url, 'http://dashboard');
  const shown = searchParams.get('properties');
  searchParams.delete('properties');
  let bytes = 0;
  const answer = await readAll(client.stream(`${pathname}?${searchParams}`, signal), (length) => {
    bytes += length;
    if (bytes > maxResponseMebibytes * 2 ** 20)
      throw new ApiError(
        'BadRequest',
        `the response exceeds ${maxResponseMebibytes} MiB; read it in pages with the parameter limit`,
      );
  });
  return shown === null ? answer : JSON.stringify(JSON.parse(answer.toString()), shown.split(','));
}

function serveActions(server: HttpServer, authenticator: Authenticator): void {
  server.post<{ Body: string | undefined }>('/actions', async (request, reply) => {
    const { runAction } = await authenticator.viewerOf(keyOf(request));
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
  return new ApiError('NotFound', `the dashboard does not serve ${url}`);
}
