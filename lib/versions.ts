/** Orders the versions of programs, such as `2.36`, `v0.2.0` or `0.2.0+1a2b3c4`. Only the dotted numbers count. */

export function isOlder(version: string, other: string): boolean {
  const numbersOf = (text: string): string => /\d+(\.\d+)*/.exec(text)?.[0] ?? '';
  return numbersOf(version).localeCompare(numbersOf(other), 'en', { numeric: true }) < 0;
}
