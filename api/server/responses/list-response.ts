/**
 * Builds the response to a list in the format that the client requested.
 *
 * Invariant: objects are converted and serialized one chunk at a time, as the client reads. A large list
 * therefore neither blocks other requests nor exists in memory as a whole. Protobuf starts with the length of the
 * list, so its chunks are kept until the last one is encoded.
 */

import { systemClock } from '../../../lib/clock.ts';
import { nextTurn } from '../../../lib/in-turns.ts';
import { apiVersionOf, listKindOf } from '../../kinds/names.ts';
import type { AnyObject, ListMeta } from '../../meta/object-meta.ts';
import { type ApiResponse, bytesResponse } from '../http/request.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { jsonBuffer } from '../objects/object-bytes.ts';
import { protobufMediaType } from '../protobuf/protobuf-body.ts';
import { encodeList, encodeListItem } from '../protobuf/protobuf-encoder.ts';
import { requiresProtobuf } from './negotiate.ts';
import { bytesOf, type ResponseContext, representationOf, warningHeaders } from './object-response.ts';
import { type Cell, cellsOf, partialMetadata, rowObject, tableOf, withAges } from './table.ts';

/** One object in the form of a list. For a Table, `json` is the row without its cells, whose ages change with time. */
export interface ListItem {
  json: Buffer;
  cells?: readonly Cell[];
}

export interface ItemCache {
  /** Returns the result of `convert`, or of an earlier call for the same form and the same version of the object. */
  get(formId: string, object: CachedObject, convert: (object: CachedObject) => ListItem): ListItem;
}

interface ListSource {
  isStored?: boolean;
  /** Only for a kind whose columns do not read the current time. */
  kept?: ItemCache | undefined;
}

interface ListFormat {
  /** The list without items. Its last field is the empty array that will hold them. */
  empty: { apiVersion: string; kind: string; metadata: object; items?: [] };
  item(object: CachedObject): Buffer;
  /** The opening of an item with its apiVersion and kind, which Kubernetes omits in lists of its own kinds. */
  typedOpening?: Buffer | undefined;
}

/** The size of the objects in one chunk, before formatting. The audit log records only lists of one chunk. */
const chunkBytes = 256 * 1024;
/**
 * A list gets one chunk per turn of the event loop, which on a busy server is too little for 150,000 Pods. After
 * this many objects, its chunks are larger, but end after `chunkMs` to bound the latency of other requests.
 */
const longList = { objects: 10_000, chunkBytes: 1024 * 1024, chunkMs: 40 };
const comma = Buffer.from(',');
const brace = Buffer.from('{');
const listEnd = Buffer.from(']}\n');

/**
 * `objects` must be in the requested API version, unless `isStored` is set. Stored objects are converted one at a
 * time, such as from Task to Pod, and mostly after this function has returned.
 */
export function listResponse(
  context: ResponseContext,
  objects: Iterable<CachedObject>,
  { isStored, kept, ...listMeta }: ListMeta & ListSource,
): ApiResponse {
  const format = formatOf(context, listMeta, { isStored, kept });
  if (requiresProtobuf(context.request.headers['accept']))
    return bytesResponse(200, protobufChunks(format, objects), {
      ...warningHeaders(context),
      'content-type': protobufMediaType,
    });
  const chunks = chunksOf(format, objects);
  const { done, value } = chunks.next();
  return bytesResponse(200, done ? value : streamed(value, chunks), warningHeaders(context));
}

function formatOf(context: ResponseContext, metadata: ListMeta, { isStored, kept }: ListSource): ListFormat {
  const representation = representationOf(context);
  const { kind } = context.served;
  const shown = (object: CachedObject): CachedObject => (isStored ? object.inVersion(kind) : object);
  // Convert a view, such as Pod, from the parsed object. That saves serializing the result and parsing it again.
  const parsed = (object: CachedObject): AnyObject => {
    if (!isStored || !kind.view) return shown(object).parse();
    const stored = object.parse();
    stored.metadata.resourceVersion = String(object.viewRevision);
    return kind.view.show(stored);
  };
  const formId = JSON.stringify(representation);
  const itemOf = (object: CachedObject, convert: (object: CachedObject) => ListItem): ListItem =>
    kept ? kept.get(formId, object, convert) : convert(object);
  const serialize = kept ? jsonBuffer : jsonOf;
  switch (representation.type) {
    case 'table': {
      const options = { ...representation, nowMs: context.backend.clock.now(), listMeta: metadata };
      const convert = (stored: CachedObject): ListItem => {
        const object = parsed(stored);
        return { cells: cellsOf(kind, object, options.nowMs), json: serialize(rowObject(object, options)) };
      };
      return {
        empty: tableOf(context.served, [], options),
        item(object) {
          const { cells = [], json } = itemOf(object, convert);
          const opening = `{"cells":${JSON.stringify(withAges(kind, cells, options.nowMs))}`;
          const separator = options.includeObject === 'None' ? '' : ',';
          return Buffer.concat([Buffer.from(opening + separator), json.subarray(brace.length)]);
        },
      };
    }
    case 'metadata': {
      const { version } = representation;
      return {
        empty: {
          kind: 'PartialObjectMetadataList',
          apiVersion: `meta.k8s.io/${version}`,
          metadata,
          items: [],
        },
        item: (object) =>
          itemOf(object, () => ({ json: serialize(partialMetadata(parsed(object), representation)) })).json,
      };
    }
    default:
      return {
        empty: { kind: listKindOf(kind), apiVersion: apiVersionOf(kind), metadata, items: [] },
        item: (object) => itemOf(object, () => ({ json: bytesOf(shown(object), representation) })).json,
        typedOpening: representation.isNormal
          ? Buffer.from(`{"apiVersion":"${apiVersionOf(kind)}","kind":"${kind.kind}",`)
          : undefined,
      };
  }
}

function jsonOf(value: object): Buffer {
  return Buffer.from(JSON.stringify(value));
}

/** Yields every chunk but the last, which it returns. */
function* chunksOf(
  { empty, item, typedOpening }: ListFormat,
  objects: Iterable<CachedObject>,
): Generator<Buffer, Buffer> {
  const parts = [jsonOf(empty).subarray(0, -']}'.length)];
  let size = 0;
  let count = 0;
  let endMs = 0;
  for (const object of objects) {
    if (count++ > 0) parts.push(comma);
    const bytes = item(object);
    if (typedOpening?.compare(bytes, 0, Math.min(typedOpening.length, bytes.length)) === 0)
      parts.push(brace, bytes.subarray(typedOpening.length));
    else parts.push(bytes);
    size += object.bytes.length;
    if (size < chunkBytes) continue;
    if (count > longList.objects && size < longList.chunkBytes && systemClock.monotonicMs() < endMs) continue;
    yield Buffer.concat(parts.splice(0));
    endMs = systemClock.monotonicMs() + longList.chunkMs;
    size = 0;
  }
  return Buffer.concat([...parts, listEnd]);
}

async function* streamed(first: Buffer, rest: Generator<Buffer, Buffer>): AsyncGenerator<Buffer> {
  yield first;
  for (;;) {
    await nextTurn();
    const { done, value } = rest.next();
    yield value;
    if (done) return;
  }
}

/** Encoding protobuf is slower than copying JSON, so its chunks are smaller. */
const protobufChunkBytes = 32 * 1024;

async function* protobufChunks(
  { empty, item }: ListFormat,
  objects: Iterable<CachedObject>,
): AsyncGenerator<Buffer> {
  const chunks: Buffer[] = [];
  const items: Buffer[] = [];
  let size = 0;
  for (const object of objects) {
    items.push(encodeListItem(JSON.parse(item(object).toString())));
    size += object.bytes.length;
    if (size < protobufChunkBytes) continue;
    chunks.push(Buffer.concat(items.splice(0)));
    size = 0;
    await nextTurn();
  }
  yield* encodeList(empty, [...chunks, ...items]);
}
