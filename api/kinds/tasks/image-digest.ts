/** Returns whether `text` is a SHA-256 content digest, such as identifies an image or a layer. */

export function isDigest(text: string): boolean {
  return /^sha256:[a-f0-9]{64}$/.test(text);
}
