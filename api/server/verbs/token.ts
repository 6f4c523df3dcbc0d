/**
 * Handles POST serviceaccounts/<name>/token, which responds to a TokenRequest with a token and its expiry
 * time. Nothing is stored.
 */

import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { apiVersionOf, names } from '../../kinds/names.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { ApiError, type Cause } from '../../meta/api-error.ts';
import { timestamp } from '../../meta/object-meta.ts';
import {
  type Account,
  type BoundObject,
  isAudiences,
  maxAudiences,
  tokenAudience,
} from '../access/service-account-tokens.ts';
import { type Call, forbiddenToNode, keyOfCall } from '../call.ts';
import { type ApiResponse, jsonResponse } from '../http/request.ts';
import { conflict, notFound } from '../objects/object-lifecycle.ts';
import { isAdmin, nodeNameOf } from '../user.ts';
import { jsonBody } from './body.ts';

const defaultSeconds = 3600;
const minSeconds = 600;
const maxSeconds = 365 * 24 * 3600;

/**
 * Handles a TokenRequest by issuing a service account token. Throws ApiError NotFound, BadRequest or Invalid.
 */
export async function createToken(call: Call): Promise<ApiResponse> {
  const body = jsonBody(call);
  const spec = isJsonObject(body) && isJsonObject(body['spec']) ? body['spec'] : {};
  const { seconds, audiences, bound } = readSpec(spec);
  await call.backend.cache.waitUntilCurrent();
  const account = accountOf(call);
  const task = bound && boundTask(call, account, bound);
  checkNodeAccess(call, task);
  const { token, expiresMs } = call.backend.tokens.issue(account, {
    seconds,
    audiences,
    ...(bound ? { task: bound } : {}),
  });
  return jsonResponse(201, {
    kind: 'TokenRequest',
    apiVersion: 'authentication.k8s.io/v1',
    metadata: {
      name: account.name,
      namespace: account.namespace,
      creationTimestamp: timestamp(call.backend.clock.now()),
    },
    spec: { audiences, expirationSeconds: seconds, boundObjectRef: spec['boundObjectRef'] ?? null },
    status: { token, expirationTimestamp: timestamp(expiresMs) },
  });
}

function accountOf(call: Call): Account {
  const { namespace = '', name = '' } = call.path;
  const live = call.backend.cache.kind(names.ServiceAccount).get(keyOfCall(call));
  if (!live)
    throw new ApiError('NotFound', `serviceaccounts "${name}" not found`, { kind: 'serviceaccounts', name });
  return { namespace, name, uid: live.parse().metadata.uid ?? '' };
}

/**
 * Returns the task that the token will be bound to. Throws ApiError NotFound if the task does not exist.
 * Throws Conflict if the task has terminated or uses another service account.
 */
function boundTask({ backend }: Call, { namespace, name }: Account, bound: BoundObject): Task {
  const found = backend.cache.kind(names.Task).get(`${namespace}/${bound.name}`);
  const task = found?.parse<Task>();
  if (!task || task.metadata.uid !== bound.uid) throw notFound(names.Task, bound.name);
  if (task.spec.serviceAccountName === name && !isTerminal(task.status.phase)) return task;
  throw conflict(
    names.Task,
    bound.name,
    `cannot issue a token bound to this task, because the task has terminated or does not run as service account ${name}`,
  );
}

/** Throws Forbidden if a node requests a token that is not bound to one of its own tasks. */
function checkNodeAccess(call: Call, task: Task | undefined): void {
  const node = nodeNameOf(call.user);
  if (node === undefined || isAdmin(call.user) || task?.spec.nodeName === node) return;
  throw forbiddenToNode(call, 'a node may only request tokens that are bound to its tasks');
}

interface TokenSpec {
  seconds: number;
  audiences: string[];
  /** The task that the token is bound to. The token is valid only for the lifetime of that task. */
  bound?: BoundObject;
}

function readSpec(spec: JsonObject): TokenSpec {
  // Treat null as unset, because Go clients send null for fields that they leave unset.
  const seconds = spec['expirationSeconds'] ?? defaultSeconds;
  const { boundObjectRef } = spec;
  const audiences = spec['audiences'] ?? [];
  const causes: Cause[] = [];
  const refuse = (field: string, message: string): void =>
    void causes.push({ field: `spec.${field}`, message, reason: 'FieldValueInvalid' });
  if (!Number.isSafeInteger(seconds)) refuse('expirationSeconds', 'must be a whole number');
  else if (Number(seconds) < minSeconds)
    refuse('expirationSeconds', 'may not specify a duration less than 10 minutes');
  else if (Number(seconds) > maxSeconds)
    refuse('expirationSeconds', 'may not specify a duration of more than a year');
  if (!isAudiences(audiences)) refuse('audiences', `must be a list of at most ${maxAudiences} names`);
  const bound = boundRef(boundObjectRef);
  if (bound === 'unknown') refuse('boundObjectRef', 'must reference a v1 Pod by name and uid');
  if (causes.length > 0) throw invalid(causes);
  const named = audiences as string[];
  return {
    seconds: seconds as number,
    audiences: named.length === 0 ? [tokenAudience] : named,
    ...(bound === undefined || bound === 'unknown' ? {} : { bound }),
  };
}

function boundRef(value: unknown): BoundObject | 'unknown' | undefined {
  if (value === undefined || value === null) return undefined;
  if (!isJsonObject(value)) return 'unknown';
  const { kind, apiVersion, name, uid } = value;
  const isPod = kind === names.Pod.kind && apiVersion === apiVersionOf(names.Pod);
  return isPod && typeof name === 'string' && typeof uid === 'string' ? { name, uid } : 'unknown';
}

function invalid(causes: Cause[]): ApiError {
  const problems = causes.map(({ field, message }) => `${field}: Invalid value: ${message}`).join(', ');
  return new ApiError('Invalid', `TokenRequest.authentication.k8s.io "" is invalid: ${problems}`, {
    group: 'authentication.k8s.io',
    kind: 'TokenRequest',
    causes,
  });
}
