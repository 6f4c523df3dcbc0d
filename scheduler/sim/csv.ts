/**
 * Parses CSV with a header line, as used by public cluster traces, into one record per line. Quoted fields
 * may contain commas and doubled quotes, but no line breaks.
 */
import { ApiError } from '../../api/meta/api-error.ts';

export type CsvRecord = Readonly<Record<string, string>>;

/**
 * Parses CSV text. Throws ApiError BadRequest if a line has more fields than the header or a `required`
 * column is missing.
 */
export function parseCsv(text: string, name: string, required: readonly string[] = []): CsvRecord[] {
  const lines = text.replace(/^\uFEFF/, '').split(/\r?\n/);
  const columns = fieldsOf(lines[0] ?? '').map((column) => column.trim());
  const missing = required.find((column) => !columns.includes(column));
  if (missing !== undefined)
    throw new ApiError('BadRequest', `${name}:1: missing required column "${missing}"`);
  return lines.slice(1).flatMap((line, index) => {
    if (line.trim() === '') return [];
    const fields = fieldsOf(line);
    if (fields.length > columns.length) {
      const problem = `the line has ${fields.length} fields, but the header has ${columns.length}`;
      throw new ApiError('BadRequest', `${name}:${index + 2}: ${problem}`);
    }
    return [Object.fromEntries(columns.map((column, at) => [column, fields[at] ?? '']))];
  });
}

/**
 * Parses a column as a non-negative integer. Throws ApiError BadRequest if the value is invalid. `place` is
 * the record's location in the file, and is included in the error message.
 */
export function countOf(record: CsvRecord, column: string, place: string): number {
  const number = Number(record[column]);
  if (record[column]?.trim() === '' || !Number.isSafeInteger(number) || number < 0) {
    const found = JSON.stringify(record[column] ?? '');
    throw new ApiError('BadRequest', `${place}: ${column}: ${found} is not a non-negative integer`);
  }
  return number;
}

function fieldsOf(line: string): string[] {
  if (!line.includes('"')) return line.split(',');
  const fields = [...line.matchAll(/(?:^|,)(?:"((?:[^"]|"")*)"|([^,]*))/g)];
  return fields.map(([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? plain ?? '');
}
