/** Reads the fields of a request. Each function throws ApiError BadRequest, which names the field. */
import { ApiError } from '../../api/meta/api-error.ts';
import { isJsonObject, type JsonObject, tryParseJson } from '../../lib/json.ts';

export function fieldsIn(text: string): JsonObject {
  const value = tryParseJson(text);
  if (isJsonObject(value)) return value;
  throw new ApiError('BadRequest', 'the request body must be a JSON object');
}

export function requiredText(fields: JsonObject, field: string): string {
  const value = fields[field];
  if (typeof value !== 'string' || value === '') throw invalid(field, 'must be a non-empty string');
  return value;
}

/** An empty string counts as unset. */
export function optionalText(fields: JsonObject, field: string): string | undefined {
  return fields[field] === undefined || fields[field] === '' ? undefined : requiredText(fields, field);
}

export function optionalTexts(fields: JsonObject, field: string): string[] | undefined {
  const value = fields[field];
  if (value === undefined || (Array.isArray(value) && value.every((item) => typeof item === 'string')))
    return value;
  throw invalid(field, 'must be a list of strings');
}

export function optionalCount(fields: JsonObject, field: string): number | undefined {
  const value = fields[field];
  if (value === undefined || (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0))
    return value;
  throw invalid(field, 'must be a non-negative integer');
}

export function optionalFlag(fields: JsonObject, field: string): boolean | undefined {
  const value = fields[field];
  if (value === undefined || typeof value === 'boolean') return value;
  throw invalid(field, 'must be true or false');
}

export function invalid(field: string, rule: string): ApiError {
  return new ApiError('BadRequest', `${field}: ${rule}`, {
    causes: [{ field, message: rule, reason: 'FieldValueInvalid' }],
  });
}
