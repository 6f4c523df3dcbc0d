/** Type guards for parsed JSON and YAML. */

export type JsonObject = Record<string, unknown>;

/** False for null and for arrays. */
export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
