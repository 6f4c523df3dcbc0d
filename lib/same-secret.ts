/** Comparison of secrets in constant time. */
import { createHash, timingSafeEqual } from 'node:crypto';

/**
 * Returns whether two secrets are equal. It compares their digests, so the running time reveals neither the
 * length of a secret nor how much of it matched.
 */
export function isSameSecret(left: string, right: string): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(left), digest(right));
}
