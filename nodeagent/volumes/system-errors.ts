/** Matches operating system errors by their errno code, such as ENOENT. */

export function hasCode(error: unknown, ...codes: string[]): boolean {
  return error instanceof Error && 'code' in error && codes.includes(String(error.code));
}
