/** Changes as people type them, after the objects that they are for: `job/web app=x tier-`. */

/** `null` removes the key. */
export type KeyChanges = Record<string, string | null>;

/** What looks like a change is one; the words before it name objects. */
export function splitChanges(args: readonly string[]): { words: string[]; changes: KeyChanges } {
  const words: string[] = [];
  const changes: KeyChanges = {};
  for (const arg of args) {
    const equals = arg.indexOf('=');
    if (equals > 0) changes[arg.slice(0, equals)] = arg.slice(equals + 1);
    else if (arg.endsWith('-') && words.length > 0) changes[arg.slice(0, -1)] = null;
    else words.push(arg);
  }
  return { words, changes };
}
