/**
 * Generates objects from schemas. A draft is an object with one item in each list, and expands to lists of any length.
 * In its strings, `#` stands for the item's number, `>` for the next one and `%` for an address. The string `+` is a
 * unique integer. All names have the form `n#`, so references find their targets.
 */
import type { Json } from '../conformance/resource.ts';

/** The names that lead to a field, with `0` for the item of a list. */
export type Path = string[];
/** The lengths of lists and maps, by their paths joined with dots. */
export type Lengths = Record<string, number>;

const texts = [
  ...[
    'n#',
    'n>',
    '/n#',
    'example.com/n#',
    '%',
    '%/32',
    'https://n#.invalid',
    'N#',
    'Exists',
    'v1',
    '1h',
    '@daily',
  ],
  ...['metadata.name', 'cpu', 'dGV4dA==', 'n#@mail.invalid', 'true', 'm#'],
];

export const isCollection = (schema: Json): boolean => Boolean(schema.items || schema.additionalProperties);

/** Returns a value with its required fields. Each `attempt` gives another text, or another optional field. */
export function draftOf(schema: Json, attempt = 0): Json {
  const pick = (choices: Json[]): Json => choices[attempt % choices.length];
  if (schema.enum) return pick(schema.enum.filter(Boolean));
  if (schema.format === 'quantity') return '1';
  if (schema.format === 'date-time') return '2029-01-01T00:00:00Z';
  if (schema.anyOf) return draftOf(schema.anyOf[0], attempt);
  if (schema.items) return [draftOf(schema.items, attempt)];
  if (schema.type === 'boolean') return pick([true, false]);
  if (schema.type === 'integer' || schema.type === 'number') return pick(['+', schema.minimum || 1]);
  if (schema.type !== 'object') return pick(texts);
  if (!schema.properties)
    return { [pick(['n#', 'example.com/n#'])]: draftOf(schema.additionalProperties ?? {}, attempt) };
  const names = Object.keys(schema.properties);
  const needed = names.filter(
    (name) =>
      (/^(name|image)$/.test(name) && schema.properties[name].type === 'string') ||
      schema.required?.includes(name),
  );
  const extra = names.filter((name) => !needed.includes(name))[attempt - 1];
  return Object.fromEntries(
    [...needed, ...(extra ? [extra] : [])].map((name) => [name, draftOf(schema.properties[name])]),
  );
}

const childOf = (schema: Json, name: string): Json =>
  name === '0' ? schema.items : schema.properties?.[name];

/** Returns a copy of a draft that has the field at `path`. With `attempt`, the field gets a new value. */
export function withField(
  draft: Json,
  schema: Json,
  { path, attempt }: { path: Path; attempt?: number },
): Json {
  const [name = '', ...rest] = path;
  const child = childOf(schema, name);
  if (schema.additionalProperties && /^[a-z]+$/.test(name))
    return { [name]: draftOf(schema.additionalProperties) };
  if (!child) return attempt === undefined ? (draft ?? draftOf(schema)) : draftOf(schema, attempt);
  const holder = draft ?? draftOf(schema);
  const value = withField(holder[name], child, { path: rest, ...(attempt === undefined ? {} : { attempt }) });
  return schema.items ? [value] : { ...holder, [name]: value };
}

export const valueAt = (draft: Json, path: Path): Json => path.reduce((value, name) => value?.[name], draft);

/** A list inside a list is long only in the first item, so that the object's size is linear in the lengths. */
export function expand(draft: Json, lengths: Lengths, first = 0): Json {
  const expanded = (value: Json, path: string, number: number): Json => {
    if (value === '+') return number + 1;
    if (typeof value === 'string')
      return value
        .replace('#', `${number}`)
        .replace('>', `${number + 1}`)
        .replace('%', `198.18.${number >> 8}.${number & 255}`);
    if (typeof value !== 'object') return value;
    const length = lengths[path.slice(1)] ?? 1;
    if (Array.isArray(value))
      return Array.from({ length }, (_, at) => expanded(value[0], `${path}.${at}`, number + at));
    const object: Json = {};
    for (const [name, field] of Object.entries(value))
      for (let at = 0; at < length; at++) {
        const key = expanded(at === 0 || name.includes('#') ? name : `${name}#`, '', number + at);
        object[key] = expanded(field, `${path}.${name}`, number + at);
      }
    return object;
  };
  return expanded(draft, '', first);
}
