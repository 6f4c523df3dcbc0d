/** Hashes text for use in names and keys. Many of the results are stored, so they must never change. */
import { createHash } from 'node:crypto';

/** Returns the SHA-256 digest in hexadecimal, or only its first `digits` digits. */
export function sha256Hex(data: string | Uint8Array, digits?: number): string {
  return createHash('sha256').update(data).digest('hex').slice(0, digits);
}
