/** Comparison of secrets in constant time. */
import { createHash, timingSafeEqual } from 'node:crypto';

/** Compares digests, so that the time taken reveals neither a matching prefix nor the length. */
export function isSameSecret(left: string, right: string): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(left), digest(right));
}
