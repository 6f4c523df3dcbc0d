/**
 * Formats the output of `gantry explain` in kubectl's layout: the kind, the field, its description and its
 * subfields.
 */
import type { ApiResource } from '../../operations/objects/discovery.ts';
import type { OpenApiSchema, SchemaField, SchemaReader } from '../../operations/objects/openapi-schema.ts';

const width = 80;
/** The depth limit for --recursive, which stops self-referencing schemas from recursing forever. */
const maxDepth = 20;

export interface Explained {
  resource: ApiResource;
  /** The field path within the kind. Empty when explaining the kind itself. */
  fields: readonly string[];
  schema: OpenApiSchema;
  recursive: boolean;
}

export function explainField(
  reader: SchemaReader,
  { resource, fields, schema, recursive }: Explained,
): string {
  const { group, version, kind } = resource;
  const head = [
    ...(group === '' ? [] : [`GROUP:      ${group}`]),
    `KIND:       ${kind}`,
    `VERSION:    ${version}`,
    '',
  ];
  const field = fields.at(-1);
  const name = field === undefined ? [] : [`FIELD: ${field} <${reader.typeName(schema)}>`, ''];
  const facts = factLines(reader.resolved(schema)).map((line) => `    ${line}`);
  const description = ['DESCRIPTION:', ...wrapped(reader.description(schema) || '<empty>', 4), ...facts, ''];
  const below = reader.fields(schema);
  const list = recursive ? fieldTree(reader, below, 1) : below.flatMap((each) => fieldLines(reader, each));
  const fieldText = below.length === 0 ? [] : ['FIELDS:', ...list, ''];
  return [...head, ...name, ...description, ...fieldText].map((line) => `${line}\n`).join('');
}

function signature(reader: SchemaReader, { name, schema, required }: SchemaField): string {
  return `${name}\t<${reader.typeName(schema)}>${required ? ' -required-' : ''}`;
}

function fieldLines(reader: SchemaReader, field: SchemaField): string[] {
  const facts = factLines(reader.resolved(field.schema)).map((line) => `    ${line}`);
  return [`  ${signature(reader, field)}`, ...facts, ...wrapped(reader.description(field.schema), 4), ''];
}

function factLines({ enum: words, default: value }: OpenApiSchema): string[] {
  const hasDefault = value !== undefined && (typeof value !== 'object' || value === null);
  return [
    ...(words ? [`enum: ${words.join(', ')}`] : []),
    ...(hasDefault ? [`default: ${JSON.stringify(value)}`] : []),
  ];
}

function fieldTree(reader: SchemaReader, fields: readonly SchemaField[], depth: number): string[] {
  if (depth > maxDepth) return [];
  return fields.flatMap((field) => [
    `${'  '.repeat(depth)}${signature(reader, field)}`,
    ...fieldTree(reader, reader.fields(field.schema), depth + 1),
  ]);
}

function wrapped(text: string, indent: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(/\s+/).filter((part) => part !== '')) {
    if (line !== '' && indent + line.length + 1 + word.length > width) {
      lines.push(line);
      line = '';
    }
    line = line === '' ? word : `${line} ${word}`;
  }
  return (line === '' ? lines : [...lines, line]).map((each) => ' '.repeat(indent) + each);
}
