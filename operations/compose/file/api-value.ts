/** Reads a part of a Compose file that has the form of an API field, so that both have one schema and one validation. */
import type { Static, TSchema } from 'typebox';
import { expectedValue } from '../../../api/kinds/shapes.ts';
import type { Cause } from '../../../api/meta/api-error.ts';
import { isQuantity } from '../../../api/meta/quantity.ts';
import { fieldSegments } from '../../apply/manifest.ts';
import type { Value } from './value.ts';

/** The keywords that the schemas in api/kinds/shapes.ts use. */
interface Shape {
  type?: string;
  format?: string;
  anyOf?: Shape[];
  default?: unknown;
  enum?: string[];
  pattern?: string;
  [expectedValue]?: string;
  minLength?: number;
  maxLength?: number;
  minimum?: number;
  maximum?: number;
  items?: Shape;
  minItems?: number;
  maxItems?: number;
  properties?: Record<string, Shape>;
  required?: string[];
  additionalProperties?: Shape | boolean;
}

/**
 * Returns the value with the schema's types and defaults. `validate` is the API's own validation, with field paths
 * that start at the value. Throws ApiError BadRequest, with the line, for the first error.
 */
export function readApiValue<Schema extends TSchema>(
  at: Value,
  schema: Schema,
  validate: (value: Static<Schema>) => Cause[],
): Static<Schema> {
  const value = read(at, schema as Shape) as Static<Schema>;
  const [cause] = validate(value);
  if (cause) throw at.below(fieldSegments(cause.field ?? '')).error(cause.message);
  return value;
}

function read(at: Value, shape: Shape): unknown {
  if (shape.format === 'quantity') {
    if (!isQuantity(at.text())) throw at.unexpected('a number such as 50 or 0.5');
    return at.text();
  }
  if (shape.anyOf) return readEither(at, shape.anyOf);
  if (shape.type === 'object') return readMapping(at, shape);
  if (shape.type === 'array') {
    requireBetween(at, at.list().length, [shape.minItems, shape.maxItems, 'the number of items ']);
    return at.list().map((item) => read(item, shape.items ?? {}));
  }
  if (shape.type === 'boolean') return at.flag();
  if (shape.type !== 'integer' && shape.type !== 'number') return readText(at, shape);
  const number = shape.type === 'integer' ? at.count() : Number(at.text().trim() || Number.NaN);
  if (!Number.isFinite(number)) throw at.unexpected('a number such as 0.5');
  requireBetween(at, number, [shape.minimum, shape.maximum, '']);
  return number;
}

/** Reads a field that holds a number, or text such as a percentage or the name of a port. */
function readEither(at: Value, shapes: readonly Shape[]): unknown {
  const type = /^\d+$/.test(at.text()) ? 'integer' : 'string';
  const shape = shapes.find((each) => each.type === type);
  return read(at, { [expectedValue]: 'a whole number or a percentage such as 25%', ...shape });
}

function readText(at: Value, shape: Shape): string {
  if (shape.enum) return at.oneOf(shape.enum);
  const text = at.text();
  if (shape.pattern && !new RegExp(shape.pattern).test(text))
    throw at.unexpected(shape[expectedValue] ?? `text that matches ${shape.pattern}`);
  if (shape.format === 'date-time' && !(/^\d{4}-.+T.+(Z|[+-]\d\d:\d\d)$/.test(text) && Date.parse(text)))
    throw at.unexpected('a time such as 2030-01-15T03:00:00Z');
  requireBetween(at, text.length, [shape.minLength, shape.maxLength, 'the length ']);
  return text;
}

function readMapping(at: Value, { properties, required = [], additionalProperties }: Shape): object {
  if (!properties)
    return Object.fromEntries(
      at.entries().map(([key, value]) => [key, read(value, additionalProperties as Shape)]),
    );
  const fields = at.fields(Object.keys(properties));
  return Object.fromEntries(
    Object.entries(properties).flatMap(([key, shape]) => {
      const written = fields[key];
      if (written) return [[key, read(written, shape)]];
      if (required.includes(key)) throw at.error(`${key} is missing`);
      if (shape.default === undefined) return [];
      return [[key, shape.type === 'object' ? read(at.with(null), shape) : shape.default]];
    }),
  );
}

type Bounds = [least: number | undefined, most: number | undefined, subject: string];

function requireBetween(at: Value, amount: number, [least, most, subject]: Bounds): void {
  if (least !== undefined && amount < least) throw at.error(`${subject}must be at least ${least}`);
  if (most !== undefined && amount > most) throw at.error(`${subject}must be at most ${most}`);
}
