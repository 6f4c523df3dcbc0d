/**
 * Decodes the body of a write request to JSON. handle-request.ts has already converted YAML bodies, except
 * for server-side apply.
 */
import { ApiError } from '../../meta/api-error.ts';
import type { Call } from '../call.ts';
import { decodeJson } from '../http/decode-body.ts';
import { decodeYaml, yamlMediaType } from '../http/decode-yaml.ts';
import { decodeProtobuf, protobufMediaType } from '../protobuf/protobuf-body.ts';

/**
 * Decodes a JSON or protobuf request body. A body without a Content-Type is treated as JSON. Throws ApiError
 * UnsupportedMediaType, BadRequest or RequestEntityTooLarge.
 */
export function jsonBody({ request }: Pick<Call, 'request'>): unknown {
  if (request.json !== undefined) return request.json;
  const mediaType = request.headers['content-type']?.split(';', 1)[0]?.trim().toLowerCase();
  if (mediaType === protobufMediaType) return decodeProtobuf(request.body);
  if (mediaType && !jsonMediaTypes.includes(mediaType)) {
    throw new ApiError(
      'UnsupportedMediaType',
      `the body of the request was in an unknown format - accepted media types include: application/json, application/yaml, ${protobufMediaType} (got ${mediaType.slice(0, 200)})`,
    );
  }
  return decodeJson(request.body);
}

const jsonMediaTypes = ['application/json', yamlMediaType, '*/*'];

/** Decodes the optional DeleteOptions body. Throws ApiError BadRequest or UnsupportedMediaType. */
export function deleteBody(call: Pick<Call, 'request'>): unknown {
  return call.request.body.length === 0 ? undefined : jsonBody(call);
}

/**
 * Decodes a server-side apply body, which may be JSON or YAML. Throws ApiError BadRequest or
 * RequestEntityTooLarge.
 */
export async function applyBody({ request: { body } }: Pick<Call, 'request'>): Promise<unknown> {
  const start = body.toString('latin1', 0, 1024);
  if (start.trim() === '' || /^\s*\{\s*["}]/.test(start)) return decodeJson(body);
  return decodeYaml(body);
}
