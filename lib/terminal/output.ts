/**
 * Where a command's words go: standard output for results, standard error for everything else.
 * Commands write through this and nothing else, so tests read what a user would.
 *
 * Invariant: on a terminal no control character of an object's text reaches the screen unescaped. `out` and `err` of
 * the process escape everything; only `styled` lets escape sequences through.
 */

export interface Output {
  /** Writes to standard output; no line feed is added. */
  out(text: string): void;
  /** Writes to standard error; no line feed is added. */
  err(text: string): void;
  /** The same without escaping; use `styled()`. Absent where `out` and `err` escape nothing. */
  readonly unescaped?: Pick<Output, 'out' | 'err'>;
  /** Whether standard output is a terminal a person looks at. */
  readonly isTerminal: boolean;
  /** Whether colours are wanted: a terminal, and no NO_COLOR. */
  readonly colours: boolean;
  /** Whether standard error is a terminal, on which a line can be written over. */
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

/** For text with Gantry's own colours or cursor movements. The caller passes all other text in it through `printable`. */
export function styled<Stream extends 'out' | 'err'>(
  io: Pick<Output, Stream | 'unescaped'>,
): Pick<Output, Stream> {
  return (io.unescaped as Output | undefined) ?? io;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: finding them is the point
const controlCharacters = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g;

/** Makes control characters (escape sequences, direction changes) visible, on a terminal only; tabs and line feeds stay. */
export function printable(text: string, { isTerminal }: Pick<Output, 'isTerminal'>): string {
  return isTerminal ? text.replace(controlCharacters, escaped) : text;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: finding them is the point
const colourCode = /(\u001b\[[\d;]*m)/;

/** The same for what a task wrote, where colours are wanted and do no harm. */
export function printableLog(text: string, { isTerminal, colours }: Output): string {
  if (!isTerminal) return text;
  const parts = text.split(colourCode).filter((part) => colours || !colourCode.test(part));
  return parts
    .map((part) => (colourCode.test(part) ? part : part.replace(controlCharacters, escaped)))
    .join('');
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

/** ANSI foreground colours by name. */
const palette = { red: 31, green: 32, yellow: 33, blue: 34, magenta: 35, cyan: 36, grey: 90 } as const;
export type Colour = keyof typeof palette;

export function coloured(text: string, colour: Colour, { colours }: Pick<Output, 'colours'>): string {
  return colours ? `\u001b[${palette[colour]}m${text}\u001b[0m` : text;
}
