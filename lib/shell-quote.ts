/** Quotes text for a POSIX shell. */

/** Returns a shell word that stands for exactly `text`. */
export const shellQuoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;

/** Like `shellQuoted`, but for commands that people read: quotes only where necessary. */
export const shellWord = (text: string): string => (/^[\w@%+=:,./-]+$/.test(text) ? text : shellQuoted(text));
