/** What people are told of a Secret's data: how much there is, never what. */
import { isJsonObject } from '../../lib/json.ts';

/** `data` as it is stored, base64 by key, or one value of it: each value as its size. */
export function secretSizes(data: unknown): unknown {
  if (isJsonObject(data))
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, secretSizes(value)]));
  return typeof data === 'string' ? `${Buffer.from(data, 'base64').length} bytes` : data;
}
