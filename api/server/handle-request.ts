/**
 * Every request to the API server passes through here, one function per step:
 *
 *   path → authenticate → authorize → limits → body → verb (decode → default → validate → admit → store) → audit
 *
 * An error thrown by any step is turned into a v1.Status here and nowhere else.
 */
import type { APIService } from '../kinds/custom/api-service.ts';
import { nodeLeaseNamespace, systemNamespace } from '../kinds/names.ts';
import { ApiError, hasReason } from '../meta/api-error.ts';
import { durationMsOf, flagOf } from '../meta/query-values.ts';
import type { AuditLog, AuditNotes, AuditRecord } from './access/audit.ts';
import type { Authenticator } from './access/authenticate.ts';
import { loginPath, requireAuthorized, type Verb } from './access/authorize.ts';
import { actingUser } from './access/impersonate.ts';
import { type TokenIssuers, withIssued } from './access/issuers/token-issuers.ts';
import { answerReview, type ReviewKind, reviewKindOf, tokenIn } from './access/reviews.ts';
import { passToServer, remoteServiceOf } from './aggregation/pass-on.ts';
import { isDashboardPath, passToDashboard } from './aggregation/pass-to-dashboard.ts';
import { requireServable } from './answers/negotiate.ts';
import { statusAnswer } from './answers/status-answer.ts';
import { asksForText, inTextForm } from './answers/text-form.ts';
import { answerBackup, isBackupPath } from './backup/answer-backup.ts';
import { answerSecretKeys, isSecretKeysPath } from './backup/answer-secret-keys.ts';
import type { Backend } from './call.ts';
import type { ApiDocuments } from './documents/api-documents.ts';
import { type HealthCheck, healthAnswer, isHealthPath } from './health.ts';
import { decodeYaml, yamlMediaType } from './http/decode-yaml.ts';
import type { InFlightLimits, Lane } from './http/overload.ts';
import { methodNotAllowed, noSuchResource } from './http/refusals.ts';
import { type ApiRequest, type ApiResponse, bytesResponse, jsonResponse } from './http/request.ts';
import {
  parseRequestPath,
  type RequestPath,
  type ResourcePath,
  watchedCollection,
} from './http/request-path.ts';
import { answerJournal, journalPath } from './journal/answer-journal.ts';
import { answerMeasurements, measurementsPath } from './journal/answer-measurements.ts';
import type { RequestLabels } from './metrics.ts';
import { type Handler, type RouteOptions, route } from './route.ts';
import { stateMetrics, statePath } from './state-metrics/answer-state.ts';
import { nodeNameOf, type User } from './user.ts';
import { jsonBody } from './verbs/body.ts';

export interface Pipeline {
  backend: Backend;
  authenticator: Authenticator;
  /** Absent where there are none outside the cluster. */
  issuers: TokenIssuers | undefined;
  documents: ApiDocuments;
  limits: Pick<InFlightLimits, 'run'>;
  healthChecks: readonly HealthCheck[];
  audit: AuditLog | undefined;
  dashboardSocket: string | undefined;
  version: object;
}

/** Time limit of all requests but watches and streams, unless they ask for less. After it, a write may or may not have happened. */
const longestMs = 60_000;

/** What is known about a request so far, for metrics and audit. */
interface Progress {
  verb: string;
  path?: RequestPath;
  user?: User;
  /** Who really asks, when it acts as `user`. */
  impersonator?: string;
  notes: AuditNotes;
}

export async function handleRequest(pipeline: Pipeline, request: ApiRequest): Promise<ApiResponse> {
  const { clock, logger } = pipeline.backend;
  const startMs = clock.monotonicMs();
  const notes = { dryRun: false, annotations: {} };
  const progress: Progress = { verb: request.method.toLowerCase(), notes };
  let response: ApiResponse;
  let failure: unknown;
  try {
    response = await answer(pipeline, request, progress);
    if (asksForText(request)) response = await inTextForm(response, request);
  } catch (error) {
    const problem = hasReason(error, 'Unauthorized') && request.certificateProblem?.();
    failure = problem ? new ApiError('Unauthorized', `Unauthorized: ${problem}`) : error;
    response = statusAnswer(failure, logger);
    if (asksForText(request)) response = await inTextForm(response, request);
  }
  observe(pipeline, request, { progress, response, failure, durationMs: clock.monotonicMs() - startMs });
  return response;
}

async function answer(pipeline: Pipeline, request: ApiRequest, progress: Progress): Promise<ApiResponse> {
  const { rawPath, query } = splitUrl(request.url);
  if (isDashboardPath(rawPath)) return passToDashboard(request, pipeline.dashboardSocket);
  const asked = parseRequestPath(rawPath);
  const path = asked.type === 'resource' && asked.isWatch ? watchedCollection(asked, query) : asked;
  progress.path = path;
  if (path.type === 'other' && isHealthPath(path.path)) {
    if (request.method !== 'GET' && request.method !== 'HEAD') throw methodNotAllowed(request.method);
    const isKnown = request.user !== undefined || request.certificate !== undefined;
    return healthAnswer(pipeline.healthChecks, path.path, { verbose: query.has('verbose'), isKnown });
  }
  if (pipeline.backend.cache.isRestoring) throw beingRestored();
  const caller = request.user ?? (await issuedUser(pipeline, request)) ?? authenticate(pipeline, request);
  const user = request.user ?? actingUser(caller, request.headers, pipeline.backend.grants);
  progress.user = user;
  if (user !== caller) progress.impersonator = caller.name;
  const remote = remoteServiceOf(pipeline.backend, path, (...own) => pipeline.documents.isOwn(...own));
  if (remote) return answerElsewhere(pipeline, request, { path, query, user, remote, progress });
  if (path.type === 'other' && isBackupPath(path.path))
    return answerBackup(pipeline.backend, { request, path: path.path, query, user });
  if (path.type === 'other' && isSecretKeysPath(path.path))
    return answerSecretKeys(pipeline.backend, { request, path: path.path, user });
  if (path.type === 'other' && path.path === journalPath)
    return answerJournal(pipeline.backend, { request, query, user });
  if (path.type === 'other' && path.path === measurementsPath)
    return answerMeasurements(pipeline.backend, { request, query, user });
  if (path.type === 'other') return answerDocument(pipeline, request, { path: path.path, user });
  const verb = verbOf(request.method, path, query);
  progress.verb = verb;
  authorizeResource(pipeline, { user, verb, path, query });
  // Most reviews are in no namespace: all rights in one are none to them.
  const review = reviewKindOf(path.group, path.version, path.resource, path.namespace);
  requireServable(request.headers['accept'], Boolean(review) || plainSubresources.has(path.subresource));
  const handle = review
    ? async () => answerReviewRequest(pipeline, { review, request, verb, user, namespace: path.namespace })
    : route(partsOf(pipeline), { request, path, verb, query, user, audit: progress.notes });
  if (isLongRunning(verb, path)) return handle();
  const receiveAndHandle = async (): Promise<ApiResponse> => {
    await request.receiveBody?.();
    if (request.headers['content-type']?.startsWith(yamlMediaType) && request.body.length > 0)
      request.body = Buffer.from(JSON.stringify(await decodeYaml(request.body)));
    return handle();
  };
  const lane = laneOf(user, verb, path);
  const deadlineMs = deadlineMsOf(query);
  return pipeline.limits.run({ lane, user: user.name }, () =>
    withDeadline(pipeline, deadlineMs, receiveAndHandle),
  );
}

function beingRestored(): ApiError {
  const message = 'a backup of the cluster is being put back: try again in a moment';
  return new ApiError('ServiceUnavailable', message, { retryAfterSeconds: 1 });
}

interface Elsewhere {
  path: RequestPath;
  query: URLSearchParams;
  user: User;
  remote: APIService;
  progress: Progress;
}

/** By another API server. The user needs the same rights here as if this one had the objects. */
function answerElsewhere(
  pipeline: Pipeline,
  request: ApiRequest,
  { path, query, user, remote, progress }: Elsewhere,
): Promise<ApiResponse> {
  const { backend } = pipeline;
  if (path.type === 'other') {
    requireAuthorized({ user, verb: request.method.toLowerCase(), path: path.path }, backend.grants);
  } else {
    progress.verb = verbOf(request.method, path, query);
    authorizeResource(pipeline, { user, verb: progress.verb as Verb, path, query });
  }
  return passToServer(backend, request, { ...remote, user });
}

/** Those whose answers are no objects of a kind, so that there is no table of them. */
const plainSubresources = new Set<string | undefined>(['binding', 'eviction', 'token']);

function splitUrl(url: string): { rawPath: string; query: URLSearchParams } {
  const at = url.indexOf('?');
  if (!url.startsWith('/')) throw new ApiError('BadRequest', 'the request target must be a path');
  return at < 0
    ? { rawPath: url, query: new URLSearchParams() }
    : { rawPath: url.slice(0, at), query: new URLSearchParams(url.slice(at + 1)) };
}

/** Who comes with a token from outside; only they wait for its issuer. */
function issuedUser({ issuers }: Pipeline, { certificate, headers }: ApiRequest): Promise<User> | undefined {
  return certificate ? undefined : issuers?.userOf(headers['authorization']);
}

function authenticate({ authenticator }: Pipeline, { certificate, headers }: ApiRequest): User {
  return authenticator.authenticate({ certificate, authorization: headers['authorization'] });
}

function verbOf(method: string, { name, subresource, isWatch }: ResourcePath, query: URLSearchParams): Verb {
  if (isWatch && method !== 'GET') throw methodNotAllowed(method);
  const onObject = name !== undefined;
  switch (method) {
    case 'HEAD':
    case 'OPTIONS':
      if (subresource === 'proxy') return 'get';
      break;
    case 'GET':
      // A WebSocket begins with GET, whatever it does.
      if (isStream(subresource)) return 'create';
      if (onObject) return 'get';
      return flagOf(query, 'watch') ? 'watch' : 'list';
    case 'POST':
      if (!onObject || subresource !== undefined) return 'create';
      break;
    case 'PUT':
      if (onObject) return 'update';
      break;
    case 'PATCH':
      if (onObject) return 'patch';
      break;
    case 'DELETE':
      return onObject ? 'delete' : 'deletecollection';
  }
  throw methodNotAllowed(method);
}

function authorizeResource(
  { backend }: Pipeline,
  { user, verb, path, query }: { user: User; verb: Verb; path: ResourcePath; query: URLSearchParams },
): void {
  const { group, resource, subresource, namespace, name } = path;
  const fieldSelector = query.get('fieldSelector') ?? undefined;
  requireAuthorized(
    { user, verb, group, resource, subresource, namespace, name, fieldSelector },
    backend.grants,
  );
}

const metricsType = 'text/plain; version=0.0.4; charset=utf-8';

/** Discovery, OpenAPI, version, metrics. */
async function answerDocument(
  { backend, documents, issuers, version }: Pipeline,
  { method, headers }: ApiRequest,
  { path, user }: { path: string; user: User },
): Promise<ApiResponse> {
  requireAuthorized({ user, verb: method.toLowerCase(), path }, backend.grants);
  if (method !== 'GET') throw methodNotAllowed(method);
  if (path === '/version') return jsonResponse(200, version);
  if (path === loginPath) return jsonResponse(200, { providers: issuers?.providers ?? [] });
  if (path === '/metrics')
    return bytesResponse(200, Buffer.from(await backend.metrics.text()), {
      'content-type': metricsType,
    });
  if (path === statePath)
    return bytesResponse(200, stateMetrics(backend.cache), { 'content-type': metricsType });
  const document = documents.at(path, headers['accept']);
  if (!document) throw noSuchResource();
  const { body, contentType, etag } = document;
  // Caches replace their stored headers by those of a 304, so both answers must have the same.
  const shared = { 'content-type': contentType, etag, vary: 'Accept' };
  if (headers['if-none-match'] === etag) return bytesResponse(304, Buffer.alloc(0), shared);
  return bytesResponse(200, body, shared);
}

interface ReviewRequest {
  review: ReviewKind;
  request: ApiRequest;
  verb: Verb;
  user: User;
  namespace: string | undefined;
}

async function answerReviewRequest(
  { authenticator, issuers, backend: { grants } }: Pipeline,
  { review, request, verb, user, namespace }: ReviewRequest,
): Promise<ApiResponse> {
  if (verb !== 'create') throw methodNotAllowed(request.method);
  const body = jsonBody({ request });
  const asked = issuers ? await withIssued(authenticator, issuers, tokenIn(body)) : authenticator;
  return jsonResponse(201, answerReview(review, body, { user, authenticator: asked, grants, namespace }));
}

const unlimited: Pipeline['limits'] = { run: (_who, act) => act() };

/** The whole has its place in the lane: parts that waited for one would wait for each other. */
function partsOf(pipeline: Pipeline): RouteOptions {
  const { backend } = pipeline;
  return {
    backend,
    handlePart: (of, part) => handleRequest({ ...pipeline, backend: of, limits: unlimited }, part),
  };
}

function isLongRunning(verb: Verb, { subresource }: ResourcePath): boolean {
  const isRead = subresource === 'log' || (subresource === 'messages' && verb === 'get');
  return verb === 'watch' || isRead || subresource === 'proxy' || isStream(subresource);
}

function isStream(subresource: string | undefined): boolean {
  return subresource === 'exec' || subresource === 'attach' || subresource === 'portforward';
}

/** Heartbeats, the cluster's own elections and node reports must get through even if other clients overload the server. */
function laneOf(user: User, verb: Verb, { resource, namespace = '' }: ResourcePath): Lane {
  const isOwnLease = resource === 'leases' && [systemNamespace, nodeLeaseNamespace].includes(namespace);
  if (isOwnLease || nodeNameOf(user) !== undefined) return 'system';
  return verb === 'get' || verb === 'list' ? 'read' : 'write';
}

function deadlineMsOf(query: URLSearchParams): number {
  const askedMs = durationMsOf(query, 'timeout') ?? 0;
  return askedMs > 0 ? Math.min(askedMs, longestMs) : longestMs;
}

function withDeadline(
  { backend: { clock } }: Pipeline,
  deadlineMs: number,
  handle: Handler,
): Promise<ApiResponse> {
  return new Promise((resolve, reject) => {
    const deadline = clock.after(deadlineMs, () =>
      reject(
        new ApiError(
          'Timeout',
          `no answer within ${deadlineMs / 1000} s; a write may or may not have happened`,
        ),
      ),
    );
    handle()
      .then(resolve, reject)
      .finally(() => deadline.cancel());
  });
}

interface Outcome {
  progress: Progress;
  response: ApiResponse;
  failure: unknown;
  durationMs: number;
}

const noResource = { group: '', version: '', resource: '', subresource: '', scope: '' } as const;

/** Only what there is: whoever asks for something else each time would fill the memory with its names. */
function labelsOf({ kinds }: Backend, path: ResourcePath | undefined): Omit<RequestLabels, 'verb'> {
  if (!path || !kinds.byPlural(path.group, path.version, path.resource)) return noResource;
  const { group, version, resource, namespace, name, subresource = '' } = path;
  const scope = name !== undefined ? 'resource' : namespace !== undefined ? 'namespace' : 'cluster';
  return { group, version, resource, subresource, scope };
}

const readVerbs = new Set(['get', 'list', 'watch', 'head', 'options']);

function observe({ backend, audit }: Pipeline, request: ApiRequest, outcome: Outcome): void {
  const { verb, path, user, impersonator, notes } = outcome.progress;
  const { status: code } = outcome.response;
  const resource = path?.type === 'resource' ? path : undefined;
  const { durationMs } = outcome;
  backend.metrics.request({ ...labelsOf(backend, resource), verb, dryRun: notes.dryRun, code, durationMs });
  if (!audit || !user || !resource || readVerbs.has(verb)) return;
  const record: AuditRecord = {
    time: new Date(backend.clock.now()).toISOString(),
    user: user.name,
    ...(impersonator === undefined ? {} : { impersonator }),
    verb,
    resource: resource.group === '' ? resource.resource : `${resource.resource}.${resource.group}`,
    namespace: resource.namespace,
    name: resource.name,
    subresource: resource.subresource,
    dryRun: notes.dryRun,
    code,
    reason: outcome.failure instanceof ApiError ? outcome.failure.reason : undefined,
    latencyMs: Math.round(outcome.durationMs * 1000) / 1000,
    userAgent: request.headers['user-agent'],
    ...(Object.keys(notes.annotations).length > 0 ? { annotations: notes.annotations } : {}),
    ...(resource.subresource === 'exec' ? { command: splitUrl(request.url).query.getAll('command') } : {}),
  };
  audit.write(record);
  const { clock } = backend;
  const openedMs = clock.monotonicMs() - outcome.durationMs;
  outcome.response.onStreamEnd = () => {
    const time = new Date(clock.now()).toISOString();
    audit.write({ ...record, time, stage: 'ended', latencyMs: Math.round(clock.monotonicMs() - openedMs) });
  };
}
