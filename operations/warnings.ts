/** The callback through which an operation reports a non-fatal problem. */

/** Receives a warning message, without a `warning:` prefix or a line break. */
export type WarningHandler = (message: string) => void;
