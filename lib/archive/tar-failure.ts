/** Interprets the error output of GNU tar, which prints one line for each file that it could not write. */

/** The variables that make tar print its errors in English. */
export const tarEnvironment = { LC_ALL: 'C' };

export function isDiskFull(stderr: string): boolean {
  return /No space left on device|Disk quota exceeded|Wrote only/.test(stderr);
}

export function firstErrors(stderr: string): string {
  return stderr.trim().split('\n').slice(0, 3).join('\n');
}
