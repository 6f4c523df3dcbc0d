/**
 * Builds responses for single objects in the format that the client requested. Plain JSON is sent directly
 * from the cached bytes.
 */

import type { Clock } from '../../../lib/clock.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { type ApiRequest, type ApiResponse, bytesResponse, jsonResponse } from '../http/request.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { hasMessage } from '../protobuf/message-table.ts';
import { normalForm } from '../protobuf/normal-form.ts';
import { hidesState, withoutState } from './hidden-state.ts';
import { negotiate, type ObjectRepresentation, wantsNormalForm } from './negotiate.ts';
import { partialMetadata, tableOf } from './table.ts';

/** The parts of a request that determine the format of its response. */
export interface ResponseContext {
  backend: { clock: Clock };
  served: ServedKind;
  query: URLSearchParams;
  request: Pick<ApiRequest, 'headers'>;
  /** Warnings for the client, which are returned in the response's Warning headers. */
  warnings: readonly string[];
}

export function representationOf({ request, query, served }: ResponseContext): ObjectRepresentation {
  const includeObject = query.get('includeObject');
  const asked = negotiate(request.headers['accept'], includeObject === null ? {} : { includeObject });
  const isNormal = hasMessage(served.kind) && wantsNormalForm(request);
  return Object.assign(asked, { isNormal, hidesState: hidesState({ request, served }) });
}

const normalWithoutState = (object: AnyObject): AnyObject => normalForm(withoutState(object));

export function bytesOf(object: CachedObject, form: ObjectRepresentation): Buffer {
  if (form.hidesState) return object.bytesAs(normalWithoutState);
  return form.isNormal ? object.bytesAs(normalForm) : object.bytes;
}

/** Responds with an object that is computed and not stored, such as a Scale or a TokenReview. */
export function computedResponse(
  request: ResponseContext['request'],
  object: object,
  status = 200,
): ApiResponse {
  return jsonResponse(status, wantsNormalForm(request) ? normalForm(object) : object);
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
      return jsonResponse(status, partialMetadata(object.parse(), representation), headers);
    default:
      return bytesResponse(status, bytesOf(object, representation), headers);
  }
}

export function warningHeaders({ warnings }: Pick<ResponseContext, 'warnings'>): Record<string, string[]> {
  return warnings.length === 0 ? {} : limitedWarningHeaders(warnings.map(warningLine));
}

/** Node.js clients fail on more than 16 KiB of headers, and would take a successful write for a failed one. */
const maxWarningBytes = 12 * 1024;

/** Takes the values of Warning headers, and drops those that repeat or do not fit. */
export function limitedWarningHeaders(lines: readonly string[]): Record<string, string[]> {
  const distinct = [...new Set(lines)];
  let bytes = 0;
  const warning = distinct.filter((line) => {
    bytes += `warning: ${line}\r\n`.length;
    return bytes <= maxWarningBytes;
  });
  if (warning.length < distinct.length)
    warning.push(
      warningLine(`${distinct.length - warning.length} of ${distinct.length} warnings are not shown`),
    );
  return warning.length === 0 ? {} : { warning };
}

function warningLine(text: string): string {
  return `299 - ${JSON.stringify(asAscii(text))}`;
}

/** Escapes non-ASCII characters. A warning can quote the user's text, and Node.js refuses most of them in a header. */
function asAscii(text: string): string {
  return text.replace(/[\x7f-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
