/** For addresses that people and other programs give, where nothing may be said in the clear. */
export function isHttpsUrl(text: unknown): text is string {
  return typeof text === 'string' && URL.canParse(text) && new URL(text).protocol === 'https:';
}
