/**
 * Implements `-o custom-columns=NAME:.metadata.name,NODE:.spec.nodeName`, a table whose columns are JSONPath
 * expressions.
 */
import { UsageError } from '../../lib/usage-error.ts';
import { evaluate, valueText } from './jsonpath.ts';
import { type Path, parsePath } from './jsonpath-parser.ts';

export interface CustomColumn {
  header: string;
  path: Path;
}

/** Parses a custom-columns spec. Throws UsageError if a column is not of the form HEADER:PATH. */
export function parseCustomColumns(spec: string): CustomColumn[] {
  if (spec.trim() === '')
    throw new UsageError('custom-columns: expected a comma-separated list of HEADER:PATH pairs');
  return splitColumns(spec).map((column) => {
    const colon = column.indexOf(':');
    if (colon <= 0 || colon === column.length - 1) {
      throw new UsageError(`custom-columns: expected HEADER:PATH, got ${JSON.stringify(column)}`);
    }
    return { header: column.slice(0, colon), path: parsePath(column.slice(colon + 1)) };
  });
}

/**
 * Splits the `custom-columns` argument into columns at each comma. A comma inside brackets does not split the
 * argument, because it is part of a JSONPath filter or union.
 */
function splitColumns(spec: string): string[] {
  const columns = [''];
  let depth = 0;
  for (const character of spec) {
    if (character === '[') depth++;
    if (character === ']') depth--;
    if (character === ',' && depth === 0) columns.push('');
    else columns[columns.length - 1] += character;
  }
  return columns;
}

/** Returns the row for one object. Missing values are shown as `<none>`. */
export function customCells(columns: readonly CustomColumn[], object: unknown): string[] {
  return columns.map(({ path }) => {
    const values = evaluate(path, object).filter((value) => value !== undefined && value !== null);
    return values.length === 0 ? '<none>' : values.map(valueText).join(',');
  });
}
