/** Lists in sentences: of a hundred pools or nodes, nobody reads all names. */

const namedAtMost = 5;

/** Each name once: "a, b, c, d, e and 95 more". */
export function fewNames(names: readonly string[]): string {
  const all = [...new Set(names)];
  const more = all.length > namedAtMost ? ` and ${all.length - namedAtMost} more` : '';
  return `${all.slice(0, namedAtMost).join(', ')}${more}`;
}
