/**
 * Parses CSV as spreadsheets save it. The known column names identify the header line, and the header line
 * determines the delimiter. Titles, notes and totals are skipped with a warning.
 */
import Papa from 'papaparse';
import { inputError, quoted, type Row, Table, type TableSource } from './table.ts';

interface Header {
  /** The number of lines before the header. */
  index: number;
  delimiter: string;
}

const delimiters = [',', ';', '\t', '|'];
/** An optional first line that declares the delimiter for Excel. */
const delimiterLine = /^"?sep=(.)/i;
const maxTitleLines = 50;
const maxSkipWarnings = 5;
const totalLabel = /^(?:(?:grand |sub-?)?totals?|sum|summe|gesamt|average):?$/i;

/** Throws ApiError BadRequest, with the line, if the text is not a table with some of the known columns. */
export function parseCsv(content: string, source: TableSource): Table {
  const text = content.replace(/^\uFEFF/, '').replace(/\r\r\n|\r\n?/g, '\n');
  if (text.trim() === '') throw inputError(source.file, 'the file is empty');
  const firstLines = text.split('\n', maxTitleLines);
  const found = findHeader(firstLines, source);
  const titles = firstLines.slice(0, found.index);
  const start = titles.reduce((length, line) => length + line.length + 1, 0);
  const [written, ...rest] = splitRows(text.slice(start), found, source.file) as [TextRow, ...TextRow[]];
  const header = { place: written.place, cells: written.cells.map((cell) => columnName(cell, source)) };
  checkHeader(header, source);
  const skipped = titles.flatMap((line, index) =>
    /[^\s,;|"]/.test(line) && !delimiterLine.test(line)
      ? `${source.file}:${index + 1}: ignoring ${quoted(line)} above the header`
      : [],
  );
  const rows = rest.filter((row, index) => {
    if (row.cells.every((cell, at) => cell === written.cells[at])) return false;
    const what = remarkIn(row, index === rest.length - 1);
    if (what !== undefined) skipped.push(`${row.place}: ignoring ${what}`);
    return what === undefined;
  });
  for (const row of rows) fitToHeader(row, header.cells.length, found.delimiter);
  for (const warning of skipped.slice(0, maxSkipWarnings)) source.onWarning?.(warning);
  if (skipped.length > maxSkipWarnings)
    source.onWarning?.(`${source.file}: ignoring ${skipped.length - maxSkipWarnings} more such lines`);
  return new Table(source, { header, rows, usualMark: found.delimiter === ',' ? '.' : undefined });
}

interface TextRow extends Row {
  cells: string[];
}

/** Finds the line and the delimiter that give the most known column names. */
function findHeader(lines: readonly string[], source: TableSource): Header {
  const declared = delimiterLine.exec(lines[0] ?? '')?.[1];
  let best: Header | undefined;
  let most = 0;
  for (const [index, line] of lines.entries())
    for (const delimiter of declared === undefined ? delimiters : [declared]) {
      const count = new Set(line.split(delimiter).flatMap((cell) => knownName(cell, source) ?? [])).size;
      if (count > most) [best, most] = [{ index, delimiter }, count];
    }
  if (best) return best;
  throw inputError(
    `${source.file}:1`,
    `${quoted(lines[0] ?? '')} is not a header; expected column names such as ${source.known.numbers.slice(0, 2).join(' and ')}, separated by commas, semicolons or tabs`,
  );
}

function knownName(cell: string, { known }: TableSource): string | undefined {
  const simplified = (name: string): string => name.toLowerCase().replace(/[\s"_-]/g, '');
  const wanted = simplified(cell);
  return [...known.texts, ...known.numbers].find((name) => simplified(name) === wanted);
}

/** Label keys and the names of extended resources keep their case, except in the domain. */
function columnName(cell: string, source: TableSource): string {
  return (
    knownName(cell, source) ??
    cell.replace(/^label:\s*/i, 'label:').replace(/^[^/]+\//, (domain) => domain.toLowerCase())
  );
}

function checkHeader({ place, cells }: TextRow, source: TableSource): void {
  for (const [index, column] of cells.entries()) {
    if (column !== '' && cells.indexOf(column) < index)
      throw inputError(place, `there are two columns named ${quoted(column)}`);
    const meant = knownName(column.replace(/[([*].*/s, ''), source);
    if (meant !== undefined && !cells.includes(meant))
      throw inputError(
        place,
        `rename the column ${quoted(column)} to "${meant}"; times are in seconds, and other units go in the cells, as in 4Gi`,
      );
  }
}

/** Returns the rows that are not empty, with trimmed cells. */
function splitRows(text: string, { index, delimiter }: Header, file: string): TextRow[] {
  const { data, errors } = Papa.parse<string[]>(text, { delimiter, newline: '\n' });
  const rows: TextRow[] = [];
  let line = index;
  for (const [at, cells] of data.entries()) {
    const place = `${file}:${++line}`;
    if (errors[0]?.row === at)
      throw inputError(
        place,
        'a quoted cell does not end with a quote; write a quote inside such a cell as ""',
      );
    for (const [column, cell] of cells.entries()) {
      if (cell.includes('\n')) line += cell.split('\n').length - 1;
      // The parser leaves the quotes on a cell that has a space before them.
      cells[column] = cell.startsWith(' ') ? cell.trim().replace(/^"(.*)"$/, '$1') : cell.trim();
    }
    if (cells.some(Boolean)) rows.push({ place, cells });
  }
  return rows;
}

/** Describes a row that is meant for people, or returns undefined for a row of data. */
function remarkIn({ cells }: TextRow, isLast: boolean): string | undefined {
  const first = cells.find(Boolean) ?? '';
  // Task names are lowercase, so a row that starts with `sum` may be a task, unlike one that starts with `Sum`.
  if (totalLabel.test(first) && (first !== first.toLowerCase() || (isLast && first === 'total')))
    return `the summary row ${quoted(first)}`;
  const isAlone = cells.findIndex(Boolean) === cells.findLastIndex(Boolean);
  return first.startsWith('# ') || (isAlone && /^#|\p{L}:? \S/u.test(first))
    ? `the note ${quoted(first)}`
    : undefined;
}

function fitToHeader({ place, cells }: TextRow, width: number, delimiter: string): void {
  if (cells.findLastIndex(Boolean) >= width)
    throw inputError(
      place,
      `the line has ${cells.length} fields, but the header has ${width}; put quotes around a cell that contains ${quoted(delimiter)}`,
    );
  if (cells.length === 1 && width > 1)
    throw inputError(
      place,
      `${quoted(cells[0] ?? '')} is not separated by ${quoted(delimiter)}, as the header is`,
    );
  while (cells.length < width) cells.push('');
}
