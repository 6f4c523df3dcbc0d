/** Redacts Secret data for display, showing only the size of each value. */
import { isJsonObject } from '../../lib/json.ts';

/** Replaces each base64 value with its decoded size. Accepts a Secret's `data` map or a single value. */
export function secretSizes(data: unknown): unknown {
  if (isJsonObject(data))
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, secretSizes(value)]));
  return typeof data === 'string' ? `${Buffer.from(data, 'base64').length} bytes` : data;
}
