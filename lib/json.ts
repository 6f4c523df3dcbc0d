/** Type guards for parsed JSON and YAML. */

export type JsonObject = Record<string, unknown>;

/** Returns whether `value` is an object other than null or an array. */
export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
