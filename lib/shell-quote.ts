/** Quotes text for a POSIX shell. */

/** Returns a shell word that stands for exactly `text`. */
export const shellQuoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;
