/** Writes CSV that is safe to open in a spreadsheet. */
import Papa from 'papaparse';

/** A spreadsheet evaluates a cell that starts with one of these characters, unless the cell is a number. */
const formula = /^(?!-\d+(?:\.\d+)?$)[=+\-@\t\r]/;

/** Quotes cells where necessary, and puts an apostrophe before text that would be a formula. */
export function csvText(rows: (string | number)[][]): string {
  // In many locales, a spreadsheet also splits unquoted text at semicolons or tabs.
  const quotes = (cell: unknown): boolean => /[;\t]/.test(String(cell));
  return `${Papa.unparse(rows, { newline: '\n', escapeFormulae: formula, quotes })}\n`;
}
