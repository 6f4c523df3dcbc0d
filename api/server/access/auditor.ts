/**
 * Converts requests into audit log records according to the audit policy (docs/security/audit.md).
 *
 * Invariant: below the audit level Request, a record contains no body, no header except User-Agent, and only
 * allow-listed query parameters.
 */

import type { Clock } from '../../../lib/clock.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { systemNamespace } from '../../kinds/names.ts';
import { volumeKeyType, volumeNameOfKey } from '../../kinds/storage/encrypted-volume.ts';
import { ApiError } from '../../meta/api-error.ts';
import { flagOf } from '../../meta/query-values.ts';
import { decodeJson } from '../http/decode-body.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import type { RequestPath } from '../http/request-path.ts';
import { onResponseEnd } from '../http/response-completion.ts';
import { decodeProtobuf, protobufMediaType } from '../protobuf/protobuf-body.ts';
import { anonymousUser, type User } from '../user.ts';
import type { AuditLog, AuditNotes, AuditRecord } from './audit.ts';
import {
  type AuditPolicy,
  type AuditRule,
  type AuditStage,
  defaultAuditPolicy,
  matchingRule,
} from './audit-policy.ts';

/** The information that the request pipeline has collected about a request so far. */
export interface RequestFacts {
  request: ApiRequest;
  /** The start time of the request on the monotonic clock, in milliseconds. */
  startMs: number;
  verb: string;
  path: RequestPath;
  query: URLSearchParams;
  /** The authenticated user; undefined before authentication, or when it failed. */
  caller: User | undefined;
  /** The user whose permissions apply: the caller, or the user that the caller impersonates. */
  user: User | undefined;
  notes: AuditNotes;
}

/**
 * The fallback audit rule for denied requests (401 or 403). It applies if no rule of the audit policy matches
 * the request. It is built in because an audit policy cannot select requests by status code.
 */
const deniedRule: AuditRule = { level: 'Metadata' };

/**
 * The query parameters that are recorded for read requests. They identify the objects, revision or container
 * log that was read.
 */
const readParameters = [
  'versions',
  'at',
  'asOf',
  'resourceVersion',
  'fieldSelector',
  'labelSelector',
  'container',
  'previous',
  'follow',
  'uid',
  'node',
];
/** The length at which client-controlled strings, such as the User-Agent, are truncated in audit records. */
const maxTextLength = 512;

export class Auditor {
  readonly #log: AuditLog;
  readonly #clock: Clock;
  readonly #policy: () => AuditPolicy;

  constructor(log: AuditLog, clock: Clock, policy: () => AuditPolicy = () => defaultAuditPolicy) {
    this.#log = log;
    this.#clock = clock;
    this.#policy = policy;
  }

  /** Records the RequestReceived stage. Called after authentication and before the request is handled. */
  received(facts: RequestFacts): void {
    if (this.#policy().omitStages?.includes('RequestReceived')) return;
    const rule = this.#ruleFor(facts);
    if (rule && this.#records(rule, 'RequestReceived'))
      this.#log.write({ ...this.#recordOf(facts, 0), stage: 'received' });
  }

  /** Records the response. Called once per request. `failure` is the thrown error, if the response reports one. */
  recordResponse(facts: RequestFacts, response: ApiResponse, failure?: unknown): void {
    const { status } = response;
    const rule = this.#ruleFor(facts) ?? (status === 401 || status === 403 ? deniedRule : undefined);
    if (!rule || rule.level === 'None') return;
    const record = this.#recordOf(facts, status);
    if (failure instanceof ApiError) record.reason = failure.reason;
    if (!staysOpen(facts, response)) {
      if (!this.#records(rule, 'ResponseComplete')) return;
      if (rule.level !== 'Metadata') this.#addBodies(record, rule, { facts, response });
      this.#log.write(record);
      return;
    }
    if (this.#records(rule, 'ResponseStarted')) this.#log.write(record);
    if (this.#records(rule, 'ResponseComplete'))
      onResponseEnd(facts.request, response, () => {
        const latencyMs = Math.round(this.#clock.monotonicMs() - facts.startMs);
        this.#log.write({ ...record, time: this.#time(), stage: 'ended', latencyMs });
      });
  }

  #ruleFor({ caller = anonymousUser, verb, path }: RequestFacts): AuditRule | undefined {
    return matchingRule(this.#policy(), { user: caller, verb, path });
  }

  #records({ level, omitStages }: AuditRule, stage: AuditStage): boolean {
    return level !== 'None' && !omitStages?.includes(stage) && !this.#policy().omitStages?.includes(stage);
  }

  #time(): string {
    return new Date(this.#clock.now()).toISOString();
  }

  #recordOf(facts: RequestFacts, code: number): AuditRecord {
    const { request, verb, path, query, caller = anonymousUser, user = caller, notes } = facts;
    const of = path.type === 'resource' ? path : undefined;
    const record: AuditRecord = {
      time: this.#time(),
      user: user.name,
      verb,
      resource: of ? (of.group === '' ? of.resource : `${of.resource}.${of.group}`) : '',
      namespace: of?.namespace,
      name: of?.name ?? notes.name?.slice(0, maxTextLength),
      subresource: of?.subresource,
      dryRun: notes.dryRun,
      code,
      reason: undefined,
      latencyMs: Math.round((this.#clock.monotonicMs() - facts.startMs) * 1000) / 1000,
      userAgent: request.headers['user-agent']?.slice(0, maxTextLength),
      sourceIP: request.remoteAddress,
    };
    if (user !== caller) record.impersonator = caller.name;
    if (path.type === 'other') record.path = path.path.slice(0, maxTextLength);
    if (Object.keys(notes.annotations).length > 0) record.annotations = notes.annotations;
    if (!of) return record;
    if (of.subresource === 'exec') record.command = query.getAll('command');
    // Do not record the query parameters of a proxy request, which are meant for the proxied application.
    const isRead = (verb === 'get' || verb === 'list' || verb === 'watch') && of.subresource !== 'proxy';
    const given = isRead ? readParameters.filter((name) => query.has(name)) : [];
    if (given.length > 0)
      record.query = Object.fromEntries(
        given.map((name) => [name, query.get(name)!.slice(0, maxTextLength)]),
      );
    return record;
  }

  #addBodies(
    record: AuditRecord,
    { level, omitManagedFields = this.#policy().omitManagedFields }: AuditRule,
    { facts: { request, path }, response }: { facts: RequestFacts; response: ApiResponse },
  ): void {
    // Do not record the request or response body of a transaction, because they may contain Secrets. Each operation
    // in the transaction gets its own audit record, at the audit level for that operation's resource.
    if (path.type === 'other' || path.subresource === 'proxy' || isTransaction(path)) return;
    if (hasVolumeKey(record, [request.body, response.body])) return;
    const shown = (value: unknown): unknown => (omitManagedFields ? withoutManagedFields(value) : value);
    if (request.body.length > 0) record.requestObject = shown(requestObjectOf(request));
    const isJson = response.headers['content-type']?.toString().startsWith('application/json');
    if (level !== 'RequestResponse' || !isJson) return;
    if (Buffer.isBuffer(response.body)) record.responseObject = shown(parsed(response.body));
    else record.annotations = { ...record.annotations, 'audit.k8s.io/truncated': 'true' };
  }
}

/**
 * Returns whether the request is long-running (a stream, a watch or a followed log). Such requests get one
 * audit record when they start and another when they end.
 */
function staysOpen({ verb, path, query }: RequestFacts, { stream, body }: ApiResponse): boolean {
  if (stream) return true;
  if (Buffer.isBuffer(body) || path.type === 'other') return false;
  return verb === 'watch' || (path.subresource === 'log' && flagOf(query, 'follow'));
}

/** No policy records the key of an encrypted volume, because the log is on a machine's disk. */
function hasVolumeKey({ resource, namespace, name = '' }: AuditRecord, bodies: readonly unknown[]): boolean {
  // Check the resource and the namespace, so that a tenant cannot hide a request's body by mentioning the type.
  if (resource !== 'secrets' || (namespace ?? systemNamespace) !== systemNamespace) return false;
  return (
    volumeNameOfKey({ namespace, name }) !== undefined ||
    bodies.some((body) => Buffer.isBuffer(body) && body.includes(volumeKeyType))
  );
}

function isTransaction({ group, resource }: { group: string; resource: string }): boolean {
  return group === 'gantry.dev' && resource === 'transactions';
}

function requestObjectOf({ headers, body }: ApiRequest): unknown {
  return parsed(body, headers['content-type']?.startsWith(protobufMediaType) ? decodeProtobuf : decodeJson);
}

/**
 * Decodes a body for the audit record. A body that cannot be decoded, such as the YAML of a server-side
 * apply, is recorded as text.
 */
function parsed(body: Buffer, decode: (body: Buffer) => unknown = decodeJson): unknown {
  try {
    return decode(body);
  } catch {
    return body.toString();
  }
}

/** Removes metadata.managedFields from an object, or from every item of a list, in place. */
function withoutManagedFields(value: unknown): unknown {
  if (!isJsonObject(value)) return value;
  const { metadata, items } = value;
  if (isJsonObject(metadata)) delete metadata['managedFields'];
  if (Array.isArray(items)) for (const item of items) withoutManagedFields(item);
  return value;
}
