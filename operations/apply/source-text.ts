/** Maps offsets in a manifest's text to lines and columns, and formats errors that point at them. */
import { LineCounter } from 'yaml';
import { ApiError } from '../../api/meta/api-error.ts';

export interface Place {
  file: string;
  /** The line and column, both starting at 1. */
  line: number;
  column: number;
  /** The full text of the line. */
  text: string;
}

/**
 * The text of a manifest file, or of one section of it that is parsed separately. Offsets are counted from
 * the start of this text, not from the start of the file.
 */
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

/** Returns an error such as `web.yaml:7:3: …`, followed by the source line with a caret under the column. */
export function errorAt({ file, line, column, text }: Place, message: string): ApiError {
  const number = String(line).padStart(5);
  // If the line is very long, as in minified JSON, show only the text around the position of the error.
  const start = column > maxShown ? column - maxShown / 2 : 0;
  const shown = text.slice(start, start + maxShown);
  const indent = text.slice(start, column - 1).replace(/[^\t]/g, ' ');
  return new ApiError(
    'BadRequest',
    `${file}:${line}:${column}: ${message}${pasteHint(text)}\n${number} | ${shown}\n${' '.repeat(5)} | ${indent}^`,
  );
}

const quoted = /"(?:[^"\\]|\\.)*"|'[^']*'/g;

/**
 * Returns a hint if the line has a copy-and-paste artifact that YAML errors do not explain: a Markdown fence,
 * a `//` comment or an invisible character.
 */
function pasteHint(text: string): string {
  if (text.startsWith('```')) return ' (this line is Markdown, not YAML: remove it and the closing fence)';
  if (/^\s*\/\//.test(text)) return ' (comments begin with #)';
  const unquoted = text.replace(quoted, (word) => 'x'.repeat(word.length));
  const found = /[\u00a0\u2000-\u200d\u202f\u205f\u2060\u3000\ufeff]/.exec(unquoted);
  if (!found) return '';
  const code = found[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  return ` (column ${found.index + 1} contains the invisible character U+${code}: replace it with a space)`;
}
