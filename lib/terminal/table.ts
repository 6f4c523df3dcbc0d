/**
 * Formats text tables as kubectl does: upper-case headers, columns as wide as their widest cell, three spaces
 * between columns, and no trailing spaces.
 */

const gap = 3;

/**
 * Writes table rows and remembers the column widths, so that later rows (from a watch) line up with earlier
 * ones.
 */
export class TableWriter {
  readonly #write: (text: string) => void;
  #widths: number[] = [];

  constructor(write: (text: string) => void) {
    this.#write = write;
  }

  rows(rows: readonly (readonly string[])[]): void {
    for (const row of rows) {
      for (const [column, cell] of row.entries())
        this.#widths[column] = Math.max(this.#widths[column] ?? 0, displayWidth(cell));
    }
    for (const row of rows) this.#write(`${this.#line(row)}\n`);
  }

  #line(row: readonly string[]): string {
    const last = row.length - 1;
    return row
      .map((cell, column) => (column === last ? cell : padded(cell, (this.#widths[column] ?? 0) + gap)))
      .join('')
      .trimEnd();
  }
}

/** Formats a complete table as a string. */
export function formatTable(rows: readonly (readonly string[])[]): string {
  let text = '';
  new TableWriter((line) => {
    text += line;
  }).rows(rows);
  return text;
}

/** Converts column names to upper-case headers: `Last Seen` becomes `LAST SEEN`. */
export function header(names: readonly string[]): string[] {
  return names.map((name) => name.toUpperCase());
}

/** Cuts text without color codes to at most `columns` terminal columns. */
export function fitted(text: string, columns: number): string {
  if (displayWidth(text) <= columns) return text;
  let kept = '';
  for (const character of text) {
    if (displayWidth(kept + character) >= columns) break;
    kept += character;
  }
  return `${kept}…`;
}

function padded(cell: string, width: number): string {
  return cell + ' '.repeat(Math.max(0, width - displayWidth(cell)));
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: colours take no room
const colourCodes = /\u001b\[\d+m/g;
const wide =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6\u{1f300}-\u{1faff}]/u;

/**
 * Returns the width of text in terminal columns. Color codes count as zero, and East Asian wide characters
 * and emoji as two.
 */
export function displayWidth(text: string): number {
  if (/^[\x20-\x7e]*$/.test(text)) return text.length;
  let width = 0;
  for (const character of text.replace(colourCodes, '')) width += wide.test(character) ? 2 : 1;
  return width;
}
