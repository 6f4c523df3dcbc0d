/**
 * Returns whether `text` is an https URL. Used to validate externally supplied URLs where plaintext is not
 * acceptable.
 */
export function isHttpsUrl(text: unknown): text is string {
  return typeof text === 'string' && URL.canParse(text) && new URL(text).protocol === 'https:';
}
