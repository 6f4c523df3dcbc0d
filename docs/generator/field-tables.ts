/**
 * Formats the fields of a kind, with one section and table for each nested object. An object that occurs in
 * several places, such as a container, is documented once and linked from the others.
 */
import { type KindNames, names } from '../../api/kinds/names.ts';
import type { OpenApiSchema, SchemaField, SchemaReader } from '../../operations/objects/openapi-schema.ts';
import { anchor, code, codeList, escaped, paragraph, table } from './markdown.ts';

interface Section {
  kind: KindNames;
  path: string;
}

/** Longer paths are abbreviated in table rows, to leave room for the descriptions. */
const maxParentPathLength = 36;
/** The maximum that the schemas give to integers that have no other limit. */
const maxInt32 = 2 ** 31 - 1;
/** Fields whose object is documented under a sibling, where readers look for it: `onExit` holds `steps`. */
const linkedFields = new Set(['onExit']);

export const pageOf = ({ singular }: KindNames): string => `${singular}.md`;

export class FieldTables {
  readonly #reader: SchemaReader;
  /** The section that documents each object, keyed by the JSON of its fields. */
  readonly #sections = new Map<string, Section>();

  constructor(reader: SchemaReader) {
    this.#reader = reader;
  }

  /** Returns the Markdown blocks for the kind's fields, except for those that every kind has. */
  blocksOf(kind: KindNames): string[] {
    return this.#reader
      .fields(this.#reader.kindSchema(kind) ?? {})
      .filter(({ name }) => !['apiVersion', 'kind', 'metadata'].includes(name))
      .flatMap(({ name, schema }) => this.#sectionBlocks({ kind, path: name }, schema));
  }

  #sectionBlocks(section: Section, schema: OpenApiSchema): string[] {
    const { kind, path } = section;
    const fields = this.#reader.fields(schema);
    this.#sections.set(JSON.stringify(fields), section);
    const head = [
      `${path.includes('.') ? '###' : '##'} ${path}`,
      paragraph(escaped(this.#reader.description(schema))),
    ];
    const taskFields = kind.kind === names.Task.kind ? undefined : this.#omittedTaskFields(fields);
    if (taskFields)
      return [
        ...head,
        paragraph(`It has the fields of a [Task's spec](${pageOf(names.Task)}#spec), except for
          ${codeList(taskFields)}.`),
      ];
    const keyOf = (field: SchemaField): string => JSON.stringify(this.#reader.fields(field.schema));
    const nested = fields
      .filter(({ name }) => !linkedFields.has(name))
      .flatMap((field) =>
        keyOf(field) === '[]' || this.#sections.has(keyOf(field))
          ? []
          : this.#sectionBlocks({ kind, path: `${path}.${field.name}` }, field.schema),
      );
    const rows = fields.map((field) => this.#row(section, field, this.#sections.get(keyOf(field))));
    return [...head, table(['Field', 'Type', 'Required', 'Default', 'Description'], rows), ...nested];
  }

  /** If the fields are those of a task template's spec, returns the fields that only a Task has. */
  #omittedTaskFields(fields: readonly SchemaField[]): string[] | undefined {
    const task = this.#reader.kindSchema(names.Task) ?? {};
    const taskFields = this.#reader.fields(this.#reader.member(task, 'spec') ?? {}).map(({ name }) => name);
    const own = fields.map(({ name }) => name);
    const isTemplate = own.includes('containers') && own.every((name) => taskFields.includes(name));
    return isTemplate ? taskFields.filter((name) => !own.includes(name)) : undefined;
  }

  #row({ kind, path }: Section, { name, schema, required }: SchemaField, target?: Section): string[] {
    const type = code(this.#reader.typeName(schema));
    const targetPage = target && target.kind !== kind ? pageOf(target.kind) : '';
    return [
      code(`${path.length > maxParentPathLength ? '…' : path}.${name}`),
      target ? `[${type}](${targetPage}${anchor(target.path)})` : type,
      required ? 'yes' : '',
      defaultOf(schema),
      `${escaped(this.#reader.description(schema))} ${allowedValues(schema)}`.trim(),
    ];
  }
}

function defaultOf({ default: value }: OpenApiSchema): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return text === undefined || ['', '{}', '[]'].includes(text) ? '' : code(text);
}

function allowedValues(schema: OpenApiSchema & { minimum?: number; maximum?: number }): string {
  const words = (schema.enum ?? schema.items?.enum)?.map(String).filter((word) => word !== '');
  if (words) return `Allowed values: ${codeList(words)}.`;
  const { minimum, maximum = maxInt32 } = schema;
  if (maximum < maxInt32)
    return minimum === undefined ? `Maximum: ${maximum}.` : `Range: ${minimum} to ${maximum}.`;
  return minimum ? `Minimum: ${minimum}.` : '';
}
