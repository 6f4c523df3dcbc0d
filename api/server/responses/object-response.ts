/**
 * Builds responses for objects and lists in the format that the client requested. Plain JSON is sent directly
 * from the cached bytes.
 */

import type { Clock } from '../../../lib/clock.ts';
import { apiVersionOf, listKindOf } from '../../kinds/names.ts';
import type { ListMeta } from '../../meta/object-meta.ts';
import { type ApiRequest, type ApiResponse, bytesResponse, jsonResponse } from '../http/request.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { negotiate } from './negotiate.ts';
import { partialMetadata, partialMetadataList, tableOf } from './table.ts';

/** The parts of a request that determine the format of its response. */
export interface ResponseContext {
  backend: { clock: Clock };
  served: ServedKind;
  query: URLSearchParams;
  request: Pick<ApiRequest, 'headers'>;
  /** Warnings for the client, which are returned in the response's Warning headers. */
  warnings: readonly string[];
}

export function representationOf({ request, query }: ResponseContext): ReturnType<typeof negotiate> {
  const includeObject = query.get('includeObject');
  return negotiate(request.headers['accept'], includeObject === null ? {} : { includeObject });
}

export function objectResponse(context: ResponseContext, object: CachedObject, status = 200): ApiResponse {
  const representation = representationOf(context);
  const headers = warningHeaders(context);
  switch (representation.type) {
    case 'table':
      return jsonResponse(
        status,
        tableOf(context.served, [object.parse()], {
          ...representation,
          nowMs: context.backend.clock.now(),
        }),
        headers,
      );
    case 'metadata':
      return jsonResponse(status, partialMetadata(object.parse(), representation.version), headers);
    default:
      return bytesResponse(status, object.bytes, headers);
  }
}

function warningHeaders({ warnings }: ResponseContext): Record<string, string[]> {
  if (warnings.length === 0) return {};
  return { warning: [...new Set(warnings)].map((text) => `299 - ${JSON.stringify(asAscii(text))}`) };
}

/** A warning can quote the user's text, and Node.js refuses to send a header with most other characters. */
function asAscii(text: string): string {
  return text.replace(/[\x7f-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

export function listResponse(
  context: ResponseContext,
  objects: readonly CachedObject[],
  listMeta: ListMeta,
): ApiResponse {
  const representation = representationOf(context);
  const headers = warningHeaders(context);
  switch (representation.type) {
    case 'table': {
      const parsed = objects.map((object) => object.parse());
      const options = { ...representation, nowMs: context.backend.clock.now(), listMeta };
      return jsonResponse(200, tableOf(context.served, parsed, options), headers);
    }
    case 'metadata': {
      const parsed = objects.map((object) => object.parse());
      return jsonResponse(200, partialMetadataList(parsed, listMeta, representation.version), headers);
    }
    default:
      return bytesResponse(200, listBytes(context, objects, listMeta), headers);
  }
}

const chunkBytes = 256 * 1024;
const comma = Buffer.from(',');
const listEnd = Buffer.from(']}\n');

/**
 * Serializes a list as one buffer if it is small, and otherwise as a stream of chunks, to avoid building one
 * huge string.
 */
function listBytes(
  { served: { kind } }: ResponseContext,
  objects: readonly CachedObject[],
  metadata: ListMeta,
): ApiResponse['body'] {
  const head = JSON.stringify({ kind: listKindOf(kind), apiVersion: apiVersionOf(kind), metadata });
  const listStart = Buffer.from(`${head.slice(0, -1)},"items":[`);
  const size = objects.reduce((sum, { bytes }) => sum + bytes.length + 1, listStart.length);
  if (size <= chunkBytes) return Buffer.concat([...listChunks(listStart, objects)]);
  return streamed(listStart, objects);
}

async function* streamed(listStart: Buffer, objects: readonly CachedObject[]): AsyncGenerator<Buffer> {
  let parts: Buffer[] = [];
  let size = 0;
  for (const part of listChunks(listStart, objects)) {
    parts.push(part);
    size += part.length;
    if (size < chunkBytes) continue;
    yield Buffer.concat(parts);
    [parts, size] = [[], 0];
  }
  yield Buffer.concat(parts);
}

function* listChunks(listStart: Buffer, objects: readonly CachedObject[]): Generator<Buffer> {
  yield listStart;
  for (const [index, { bytes }] of objects.entries()) {
    if (index > 0) yield comma;
    yield bytes;
  }
  yield listEnd;
}
