/** Parses label and annotation changes from command-line arguments, such as `job/web app=x tier-`. */

/** The new value for each key. `null` removes the key. */
export type KeyChanges = Record<string, string | null>;

/** Splits arguments into changes (`key=value` or `key-`) and the remaining arguments, which name objects. */
export function splitChanges(args: readonly string[]): { objectArgs: string[]; changes: KeyChanges } {
  const objectArgs: string[] = [];
  const changes: KeyChanges = {};
  for (const arg of args) {
    const equals = arg.indexOf('=');
    if (equals > 0) changes[arg.slice(0, equals)] = arg.slice(equals + 1);
    else if (arg.endsWith('-') && objectArgs.length > 0) changes[arg.slice(0, -1)] = null;
    else objectArgs.push(arg);
  }
  return { objectArgs, changes };
}
