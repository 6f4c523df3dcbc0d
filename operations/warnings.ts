/** How an operation reports a problem that does not stop it. */

/** The message has no `warning:` prefix and no line break. */
export type WarningHandler = (message: string) => void;
