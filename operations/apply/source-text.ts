/** A manifest's text, and places in it: what an error points at. */
import { LineCounter } from 'yaml';
import { ApiError } from '../../api/meta/api-error.ts';

export interface Place {
  file: string;
  /** Both from 1. */
  line: number;
  column: number;
  /** The whole line. */
  text: string;
}

/** A file, or a part of one that is a text of its own; offsets are those of the part. */
export class SourceText {
  readonly file: string;
  readonly text: string;
  readonly #whole: string;
  readonly #start: number;
  readonly #lines: LineCounter;

  constructor(
    file: string,
    whole: string,
    lines = linesOf(whole),
    part: { start: number; text: string } = { start: 0, text: whole },
  ) {
    this.file = file;
    this.text = part.text;
    this.#whole = whole;
    this.#start = part.start;
    this.#lines = lines;
  }

  part(start: number, end?: number): SourceText {
    const text = this.text.slice(start, end);
    return new SourceText(this.file, this.#whole, this.#lines, { start: this.#start + start, text });
  }

  placeAt(offset: number): Place {
    const { line, col } = this.#lines.linePos(this.#start + offset);
    const start = this.#lines.lineStarts[line - 1] ?? 0;
    const text = this.#whole.slice(start).split(/\r?\n/, 1)[0] ?? '';
    return { file: this.file, line: Math.max(1, line), column: Math.max(1, col), text };
  }
}

function linesOf(text: string): LineCounter {
  const lines = new LineCounter();
  lines.addNewLine(0);
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) lines.addNewLine(at + 1);
  return lines;
}

const maxShown = 160;

/** `web.yaml:7:3: …` and the line with a caret under it. */
export function errorAt({ file, line, column, text }: Place, message: string): ApiError {
  const number = String(line).padStart(5);
  // Of a line as long as JSON's, the part around the place.
  const start = column > maxShown ? column - maxShown / 2 : 0;
  const shown = text.slice(start, start + maxShown);
  const indent = text.slice(start, column - 1).replace(/[^\t]/g, ' ');
  return new ApiError(
    'BadRequest',
    `${file}:${line}:${column}: ${message}${copied(text)}\n${number} | ${shown}\n${' '.repeat(5)} | ${indent}^`,
  );
}

const quoted = /"(?:[^"\\]|\\.)*"|'[^']*'/g;

/** What comes along when text is copied, and is the cause of an error that YAML cannot name. */
function copied(text: string): string {
  if (text.startsWith('```')) return ' (this line is Markdown, not YAML: remove it, and its like at the end)';
  if (/^\s*\/\//.test(text)) return ' (comments begin with #)';
  const unquoted = text.replace(quoted, (word) => 'x'.repeat(word.length));
  const found = /[\u00a0\u2000-\u200d\u202f\u205f\u2060\u3000\ufeff]/.exec(unquoted);
  if (!found) return '';
  const code = found[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  return ` (what looks like a space, or like nothing, in column ${found.index + 1} is the character U+${code}: write a space)`;
}
