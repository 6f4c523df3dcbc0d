/**
 * Handles POST /apis/gantry.dev/v1/transactions, which writes several objects atomically at one revision.
 * Each operation has the form of a normal request and passes through the full pipeline, from authorization to
 * audit:
 *
 *   {"operations": [{"method": "POST", "path": "/apis/gantry.dev/v1/namespaces/default/tasks", "body": {…}}, …]}
 *
 * The controllers can send `requests` instead, with each body as `text`. These succeed or fail separately (design 0089).
 */

import { isJsonObject } from '../../../lib/json.ts';
import { ApiError, type Status } from '../../meta/api-error.ts';
import type { Backend } from '../call.ts';
import { type ApiRequest, type ApiResponse, bytesResponse, jsonResponse } from '../http/request.ts';
import { parseRequestPath } from '../http/request-path.ts';
import { limitedWarningHeaders } from '../responses/object-response.ts';
import { JointTransaction } from '../transactions/joint-transaction.ts';
import { componentNames, type User } from '../user.ts';

type Handle = (backend: Backend, request: ApiRequest) => Promise<ApiResponse>;
type Operation = Pick<ApiRequest, 'method' | 'url' | 'headers' | 'body' | 'json'>;

/**
 * The maximum number of API operations in one transaction. It is below etcd's default limit of 128, because
 * some objects need more than one etcd write.
 */
const maxOperations = 100;
const methods = ['POST', 'PUT', 'PATCH', 'DELETE'];
const parts = [undefined, 'status', 'scale'];

/**
 * Runs a transaction. The `objects` field of the result lists the responses to the operations, in order. If
 * any operation fails, throws the error of the first one that failed.
 */
export async function postTransaction(
  backend: Backend,
  request: ApiRequest,
  { body, user, handle }: { body: unknown; user: User; handle: Handle },
): Promise<ApiResponse> {
  if (user.name === componentNames.controllers && isJsonObject(body) && Array.isArray(body['requests']))
    return postGroup(body['requests'], (operation) => handle(backend, partOf(request, operation)));
  const operations = operationsOf(body);
  const joint = new JointTransaction(backend.writes, operations.length);
  const within = {
    ...backend,
    writes: joint,
    objects: backend.objects.within(joint),
    quotas: backend.quotas.within(joint),
  };
  let failure: ApiError | undefined;
  const answers = await Promise.all(
    operations.map(async (operation, index) => {
      const answer = await handle(within, partOf(request, operation));
      if (answer.status >= 300) failure ??= failureOf(answer, index);
      joint.end(answer.status < 300 ? 'done' : 'failed');
      return answer;
    }),
  );
  if (failure) throw failure;
  const head = '{"kind":"TransactionResult","apiVersion":"gantry.dev/v1","objects":[';
  const objects = answers.flatMap((answer) => [comma, answer.body as Buffer]).slice(1);
  const warnings = limitedWarningHeaders(answers.flatMap(({ headers }) => headers['warning'] ?? []));
  return bytesResponse(200, Buffer.concat([Buffer.from(head), ...objects, Buffer.from(']}')]), warnings);
}

async function postGroup(
  requests: { text: unknown }[],
  handle: (operation: Operation) => Promise<ApiResponse>,
): Promise<ApiResponse> {
  const answers = await Promise.all(
    operationsOf({ operations: requests }).map((operation, at) =>
      handle({ ...operation, body: Buffer.from(String(requests[at]!.text)) }),
    ),
  );
  // A client moves to another server only if the whole request fails. With 504, a write may have happened.
  if (answers.every(({ status }) => status === 503 || status === 504))
    return answers.find(({ status }) => status === 504) ?? answers[0]!;
  const responses = answers.map(({ status, headers, body }) => ({ status, headers, text: String(body) }));
  return jsonResponse(200, { responses });
}

function partOf(request: ApiRequest, operation: Operation): ApiRequest {
  const headers = { ...request.headers, ...operation.headers };
  // Copy `signal` and `remoteAddress` explicitly. If the request arrived over a socket, these properties
  // are getters, and spread syntax does not copy them.
  const { signal, remoteAddress } = request;
  const connection = { signal, ...(remoteAddress === undefined ? {} : { remoteAddress }) };
  return { ...request, ...connection, ...operation, headers };
}

const comma = Buffer.from(',');

function failureOf({ status, body }: ApiResponse, index: number): ApiError {
  const { reason, message, details } = ApiError.fromStatus(JSON.parse(String(body)) as Status, status);
  return new ApiError(reason, `operations[${index}]: ${message}`, details);
}

function operationsOf(body: unknown): Operation[] {
  const operations = isJsonObject(body) ? body['operations'] : undefined;
  if (!Array.isArray(operations) || operations.length === 0)
    throw new ApiError(
      'BadRequest',
      'operations: Required value: must be a non-empty list of write operations',
    );
  if (operations.length > maxOperations)
    throw new ApiError(
      'BadRequest',
      `operations: Too many: a transaction may have at most ${maxOperations} operations`,
    );
  return operations.map((operation, index) => operationOf(operation, `operations[${index}]`));
}

function operationOf(given: unknown, field: string): Operation {
  const { method, path, body, contentType = 'application/json' } = isJsonObject(given) ? given : {};
  if (typeof method !== 'string' || !methods.includes(method))
    throw new ApiError(
      'BadRequest',
      `${field}.method: Unsupported value: must be one of ${methods.join(', ')}`,
    );
  if (typeof path !== 'string' || !isObjectWrite(method, path))
    throw new ApiError(
      'BadRequest',
      `${field}.path: Invalid value: must be the path of an object, or of a collection for POST`,
    );
  if (typeof contentType !== 'string')
    throw new ApiError('BadRequest', `${field}.contentType: Invalid value: must be a string`);
  return {
    method,
    url: path,
    headers: { accept: 'application/json', 'content-type': contentType },
    body: Buffer.from(body === undefined ? '' : JSON.stringify(body)),
    ...(contentType === 'application/json' && isJsonObject(body) ? { json: body } : {}),
  };
}

/** Returns whether the request writes exactly one object. Other requests are not allowed in a transaction. */
function isObjectWrite(method: string, url: string): boolean {
  const path = parseRequestPath(url.split('?', 1)[0] ?? '');
  if (path.type === 'other' || !parts.includes(path.subresource)) return false;
  const isVerb = path.group === 'gantry.dev' && ['plans', 'transactions'].includes(path.resource);
  return !isVerb && (method === 'POST') === (path.name === undefined);
}
