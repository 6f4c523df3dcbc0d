/**
 * The output streams of a command: stdout for results, and stderr for everything else. Commands write only
 * through this interface, so tests see exactly what a user sees.
 *
 * Invariant: control characters in text from an API object never reach a terminal unescaped. The `out` and
 * `err` methods escape all control characters. Only `styled` passes escape sequences through.
 */
import { unicodeEscape } from '../json.ts';

export interface Output {
  /** Writes to standard output; no line feed is added. */
  out(text: string): void;
  /** Writes to standard error; no line feed is added. */
  err(text: string): void;
  /**
   * Variants of `out` and `err` that do not escape control characters. Access them with `styled()`. This
   * field is unset if `out` and `err` already write text unescaped.
   */
  readonly unescaped?: Pick<Output, 'out' | 'err'>;
  /** Whether standard output is a terminal. */
  readonly isTerminal: boolean;
  /** Whether to use colors: standard output is a terminal that supports them, and NO_COLOR is unset. */
  readonly colours: boolean;
  /** Whether standard error is a terminal that supports redrawing a progress line. */
  readonly progressIsTerminal?: boolean;
}

interface TextStream {
  write(text: string): unknown;
  isTTY?: boolean;
}

export function processOutput(
  streams: { stdout: TextStream; stderr: TextStream },
  env: Readonly<Record<string, string | undefined>>,
): Output {
  const isTerminal = streams.stdout.isTTY === true;
  const unescaped = {
    out: (text: string) => void streams.stdout.write(text),
    err: (text: string) => void streams.stderr.write(text),
  };
  return {
    out: (text) => unescaped.out(printable(text, { isTerminal })),
    err: (text) => unescaped.err(printable(text, { isTerminal: streams.stderr.isTTY === true })),
    unescaped,
    isTerminal,
    progressIsTerminal: streams.stderr.isTTY === true && env['TERM'] !== 'dumb',
    colours: isTerminal && !env['NO_COLOR'] && env['TERM'] !== 'dumb',
  };
}

/**
 * Returns writers that do not escape control characters, so that Gantry can print its own colors and cursor
 * movements. The caller must escape all other text with `printable` before writing it.
 */
export function styled<Stream extends 'out' | 'err'>(
  io: Pick<Output, Stream | 'unescaped'>,
): Pick<Output, Stream> {
  return (io.unescaped as Output | undefined) ?? io;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: finding them is the point
const controlCharacters = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g;

/**
 * Escapes control characters (escape sequences, bidirectional overrides) if the output is a terminal. Tabs
 * and line feeds are preserved.
 */
export function printable(text: string, { isTerminal }: Pick<Output, 'isTerminal'>): string {
  return isTerminal ? text.replace(controlCharacters, unicodeEscape) : text;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: finding them is the point
const colourCode = /(\u001b\[[\d;]*m)/;

/**
 * Like `printable`, but for task logs: harmless color codes are preserved if colors are enabled, and removed
 * otherwise.
 */
export function printableLog(text: string, { isTerminal, colours }: Output): string {
  if (!isTerminal) return text;
  const parts = text.split(colourCode).filter((part) => colours || !colourCode.test(part));
  return parts
    .map((part) => (colourCode.test(part) ? part : part.replace(controlCharacters, unicodeEscape)))
    .join('');
}

/** ANSI foreground colours by name. */
const palette = { red: 31, green: 32, yellow: 33, blue: 34, magenta: 35, cyan: 36, grey: 90 } as const;
export type Colour = keyof typeof palette;

export function coloured(text: string, colour: Colour, { colours }: Pick<Output, 'colours'>): string {
  return colours ? `\u001b[${palette[colour]}m${text}\u001b[0m` : text;
}
