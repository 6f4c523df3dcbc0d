/** Shortens a list of names for a message. */

/** Lists at most `limit` names: `a, b, c and 97 more`. */
export function someNames(names: readonly string[], limit = 5): string {
  const rest = names.length > limit ? ` and ${names.length - limit} more` : '';
  return `${names.slice(0, limit).join(', ')}${rest}`;
}
