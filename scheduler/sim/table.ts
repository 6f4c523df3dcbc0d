/**
 * The rows of a node list or trace, from CSV or JSON, and the reading of their cells as numbers and quantities.
 * Every error is an ApiError BadRequest that names the line, the column and the value.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { didYouMean, suggestionText } from '../../api/meta/field-path.ts';
import { isQuantity } from '../../api/meta/quantity.ts';
import { unitWarning } from '../../api/meta/quantity-units.ts';
import { type DecimalMark, decimalMarkOf, plainNumber } from '../../lib/localized-number.ts';

export interface TableSource {
  file: string;
  /** The columns that the reader understands. */
  known: { texts: readonly string[]; numbers: readonly string[] };
  onWarning?: ((message: string) => void) | undefined;
}

export interface Row {
  /** Where the row is, such as `tasks.csv:7`. */
  place: string;
  /** A cell is undefined if a JSON record lacks the field. */
  cells: readonly (string | undefined)[];
}

interface TableContent {
  header: { place: string; cells: readonly string[] };
  rows: readonly Row[];
  /** The decimal mark to assume if every number in the table is ambiguous. */
  usualMark: DecimalMark | undefined;
}

const standardResource = /^(?:cpu|memory|pods|ephemeral-storage|hugepages-\w+|[\w-]+\.[\w.-]+\/[\w.-]+)$/;
const maxShownLength = 60;

export function quoted(text: string): string {
  return JSON.stringify(text.length > maxShownLength ? `${text.slice(0, maxShownLength)}…` : text);
}

export function inputError(place: string, problem: string): ApiError {
  return new ApiError('BadRequest', `${place}: ${problem}`);
}

export class Table {
  readonly columns: readonly string[];
  readonly rows: readonly Row[];
  readonly #source: TableSource;
  readonly #content: TableContent;
  readonly #indexes: ReadonlyMap<string, number>;
  readonly #warned = new Set<string>();
  /** The quantities that were read, by column and text. A trace repeats a few of them many times. */
  readonly #quantities: Map<string, string>[];
  #proven: { mark: DecimalMark | undefined } | undefined;

  constructor(source: TableSource, content: TableContent) {
    this.#source = source;
    this.#content = content;
    this.columns = content.header.cells;
    this.rows = content.rows;
    this.#indexes = new Map(this.columns.map((column, index) => [column, index]));
    this.#quantities = this.columns.map(() => new Map());
  }

  has(column: string): boolean {
    return this.#indexes.has(column);
  }

  require(columns: readonly string[]): void {
    const missing = columns.find((column) => !this.has(column));
    if (missing === undefined || this.rows.length === 0) return;
    const found = this.columns.map(quoted).join(', ');
    throw inputError(this.#content.header.place, `missing required column "${missing}"; found ${found}`);
  }

  /** Returns the columns that hold resource amounts. Warns about the remaining columns that are not in `used`. */
  resourceColumns(used: readonly string[]): string[] {
    const resources = this.columns.filter(
      (column) => !used.includes(column) && (standardResource.test(column) || this.#holdsAmounts(column)),
    );
    for (const column of resources)
      if (!standardResource.test(column)) this.#warn(`column ${quoted(column)} is read as a resource`);
    for (const column of ['cpu', 'memory'])
      if (!this.has(column) && this.rows.length > 0)
        this.#warn(`there is no column "${column}", so it counts as 0`);
    this.ignoreAllBut([...used, ...resources]);
    return resources;
  }

  /** Warns that the columns not in `used` are ignored, unless they are empty. */
  ignoreAllBut(used: readonly string[]): void {
    const absent = used.filter((column) => !this.has(column));
    const ignored = this.columns.flatMap((column, index) => {
      if (used.includes(column) || !this.rows.some(({ cells }) => cells[index])) return [];
      if (column === '') return `${index + 1} (it has no name)`;
      const meant = didYouMean(column.toLowerCase(), absent);
      return `${quoted(column)}${suggestionText(meant)}`;
    });
    if (ignored.length > 0)
      this.#warn(`ignoring column${ignored.length > 1 ? 's' : ''} ${ignored.join(', ')}`);
  }

  text({ cells }: Row, column: string): string | undefined {
    const index = this.#indexes.get(column);
    return index === undefined ? undefined : cells[index];
  }

  /** Reads a non-negative integer. `expected` describes the valid values in an error. */
  count(row: Row, column: string, expected = 'a non-negative integer'): number {
    const text = this.text(row, column) ?? '';
    const number = Number(/^\d+$/.test(text) ? text : this.#withPlainNumber(row, column));
    if (!Number.isSafeInteger(number)) throw this.invalid(row, column, expected);
    return number;
  }

  /** Reads a non-negative quantity. `unit` is the unit of a column that holds bare numbers. */
  quantity(row: Row, column: string, unit = ''): string {
    const text = this.text(row, column) ?? '';
    const read = this.#quantities[this.#indexes.get(column) ?? -1];
    const known = read?.get(text);
    if (known !== undefined) return known;
    const quantity = this.#withPlainNumber(row, column)
      ?.replace(/(?<=[kMGTPi])B$/, '')
      .concat(unit);
    if (quantity === undefined || !isQuantity(quantity))
      throw this.invalid(row, column, 'a valid quantity, such as 0, 1.5, 500m or 4Gi');
    const warning = unitWarning(column, quantity);
    if (warning !== undefined) this.#warn(`${column}: ${warning}`, row.place, `unit of ${column}`);
    read?.set(text, quantity);
    return quantity;
  }

  invalid(row: Row, column: string, expected: string): ApiError {
    const text = this.text(row, column);
    return inputError(
      row.place,
      `${column}: ${text ? `${quoted(text)} is not` : 'the cell is empty; expected'} ${expected}`,
    );
  }

  /** Rewrites a cell such as `1.234,5 Mi` as `1234.5Mi`. Returns undefined if it does not start with a number. */
  #withPlainNumber(row: Row, column: string): string | undefined {
    const text = (this.text(row, column) ?? '').replace(/^\+/, '');
    const suffixAt = text.search(/[a-z]|$/i);
    const digits = text.slice(0, suffixAt).trimEnd();
    const readings = { '.': plainNumber(digits, '.'), ',': plainNumber(digits, ',') };
    const { '.': withPoint, ',': withComma } = readings;
    const isAmbiguous = withPoint !== undefined && withComma !== undefined && withPoint !== withComma;
    if (!isAmbiguous) return (withPoint ?? withComma)?.concat(text.slice(suffixAt));
    this.#proven ??= { mark: decimalMarkOf(this.#numberCells()) };
    const mark = this.#proven.mark ?? this.#content.usualMark;
    const subject = `${column}: ${quoted(digits)}`;
    if (mark === undefined)
      throw inputError(
        row.place,
        `${subject} could mean ${Number(withPoint)} or ${Number(withComma)}; remove the thousands separator, or add a fourth decimal place`,
      );
    if (this.#proven.mark === undefined && !digits.includes(mark))
      this.#warn(
        `${subject} is read as ${readings[mark]}, and similar numbers likewise`,
        row.place,
        'thousands',
      );
    return readings[mark]?.concat(text.slice(suffixAt));
  }

  *#numberCells(): Generator<string> {
    for (const column of this.#source.known.numbers)
      if (this.has(column)) for (const row of this.rows) yield this.text(row, column) ?? '';
  }

  /** Returns whether most cells are quantities. One mistyped amount then causes an error, not an ignored column. */
  #holdsAmounts(column: string): boolean {
    if (!/^[\w./-]+$/.test(column)) return false;
    const texts = this.rows.flatMap((row) => this.text(row, column) || []);
    return texts.filter((text) => isQuantity(text.replace(/[,\s]/g, ''))).length > texts.length / 2;
  }

  /** Reports only the first warning on each topic. */
  #warn(message: string, place = this.#content.header.place, topic = message): void {
    if (!this.#warned.has(topic)) this.#source.onWarning?.(`${place}: ${message}`);
    this.#warned.add(topic);
  }
}

/** Builds a table from JSON records. A null field counts as unset. */
export function tableOfRecords(records: readonly Record<string, unknown>[], source: TableSource): Table {
  const columns = [...new Set(records.flatMap(Object.keys))];
  const rows = records.map((record, index) => ({
    place: `${source.file}: item ${index + 1}`,
    cells: columns.map((column) => {
      const value = record[column] ?? undefined;
      return typeof value === 'string' ? value : JSON.stringify(value);
    }),
  }));
  return new Table(source, { header: { place: source.file, cells: columns }, rows, usualMark: '.' });
}
