/** Spreads data that may be too large for one ConfigMap over several. Pure functions. */

export type Entries = readonly (readonly [key: string, value: string])[];

/**
 * Splits entries, in order, into the data of ConfigMaps of at most `maxBytes`. An entry that is larger gets a
 * ConfigMap of its own.
 */
export function splitEntries(entries: Entries, maxBytes: number): Record<string, string>[] {
  const chunks: Record<string, string>[] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const [key, value] of entries) {
    const size = key.length + Buffer.byteLength(value);
    if (bytes + size > maxBytes) {
      chunks.push({});
      bytes = 0;
    }
    chunks.at(-1)![key] = value;
    bytes += size;
  }
  return chunks;
}
