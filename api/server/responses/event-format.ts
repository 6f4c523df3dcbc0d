/** Serializes watch events as one line of JSON each, in the format that the client requested. */

import type { Clock } from '../../../lib/clock.ts';
import { apiVersionOf } from '../../kinds/names.ts';
import type { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Revision } from '../../store/store.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { normalForm } from '../protobuf/normal-form.ts';
import type { ObjectRepresentation } from './negotiate.ts';
import { bytesOf } from './object-response.ts';
import { partialMetadata, tableOf } from './table.ts';

export type EventType = 'ADDED' | 'MODIFIED' | 'DELETED';

export interface EventFormat {
  /**
   * Identifies this output format. Watchers whose formats have the same ID reuse the same serialized events.
   * Undefined if the output depends on the state of one watcher and cannot be reused.
   */
  shareId: string | undefined;
  frame(type: EventType, object: CachedObject): Buffer;
  /**
   * The kind and apiVersion to put in the watch's bookmark events. They must match those of the watch's other
   * events, because clients decode all events as the same type.
   */
  bookmarkOf: Pick<AnyObject, 'kind' | 'apiVersion'>;
  /** Whether bookmarks have the fields that Kubernetes serializes even for an empty object. */
  isNormal?: boolean;
}

export function eventFormat(
  served: ServedKind,
  representation: ObjectRepresentation,
  clock: Clock,
): EventFormat {
  const isNormal = representation.isNormal === true;
  const formId = `${isNormal}/${representation.hidesState}`;
  switch (representation.type) {
    case 'table':
      return tableFormat(served, representation, clock);
    case 'metadata': {
      const { version } = representation;
      return {
        shareId: `metadata/${version}/${formId}`,
        bookmarkOf: { kind: 'PartialObjectMetadata', apiVersion: `meta.k8s.io/${version}` },
        frame: (type, object) =>
          line(
            type,
            Buffer.from(
              JSON.stringify(partialMetadata(object.inVersion(served.kind).parse(), representation)),
            ),
          ),
      };
    }
    default:
      return {
        shareId: `json/${formId}`,
        isNormal,
        bookmarkOf: referenceTo(served),
        frame: (type, object) => line(type, bytesOf(object.inVersion(served.kind), representation)),
      };
  }
}

function referenceTo({ kind }: ServedKind): EventFormat['bookmarkOf'] {
  return { kind: kind.kind, apiVersion: apiVersionOf(kind) };
}

/** Formats each event as a one-row Table. Only the first event of a watch includes the column definitions. */
function tableFormat(
  served: ServedKind,
  representation: Extract<ObjectRepresentation, { type: 'table' }>,
  clock: Clock,
): EventFormat {
  let withColumns = true;
  return {
    shareId: undefined,
    bookmarkOf: referenceTo(served),
    frame(type, object) {
      const shown = object.inVersion(served.kind);
      const table = tableOf(served, [shown.parse()], {
        ...representation,
        nowMs: clock.now(),
        withColumns,
        listMeta: { resourceVersion: String(shown.revision) },
      });
      withColumns = false;
      return line(type, Buffer.from(JSON.stringify(table)));
    },
  };
}

const lineEnd = Buffer.from('}\n');
const lineStarts = Object.fromEntries(
  ['ADDED', 'MODIFIED', 'DELETED', 'BOOKMARK', 'ERROR'].map((type) => [
    type,
    Buffer.from(`{"type":"${type}","object":`),
  ]),
) as Record<EventType | 'BOOKMARK' | 'ERROR', Buffer>;

function line(type: EventType | 'BOOKMARK' | 'ERROR', object: Buffer): Buffer {
  return Buffer.concat([lineStarts[type], object, lineEnd]);
}

export function bookmarkFrame(
  { bookmarkOf, isNormal }: EventFormat,
  revision: Revision,
  initialEventsEnd = false,
): Buffer {
  const metadata = {
    resourceVersion: String(revision),
    creationTimestamp: null,
    ...(initialEventsEnd ? { annotations: { 'k8s.io/initial-events-end': 'true' } } : {}),
  };
  const object = { ...bookmarkOf, metadata };
  return line('BOOKMARK', Buffer.from(JSON.stringify(isNormal ? normalForm(object) : object)));
}

export function errorFrame(error: ApiError): Buffer {
  return line('ERROR', Buffer.from(JSON.stringify(error.toStatus())));
}
