/** Returns whether `text` is a SHA-256 content digest, the form used to identify images and layers. */

export function isDigest(text: string): boolean {
  return /^sha256:[a-f0-9]{64}$/.test(text);
}
