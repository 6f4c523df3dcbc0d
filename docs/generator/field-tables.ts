/**
 * Formats the fields of a kind, with one section and table for each nested object. An object that occurs in
 * several places, such as a container, is documented once and linked from the others. A variant of it, such as an
 * init container, describes only the fields that differ.
 */
import { type KindNames, names } from '../../api/kinds/names.ts';
import type { OpenApiSchema, SchemaField, SchemaReader } from '../../operations/objects/openapi-schema.ts';
import { anchor, code, codeList, escaped, paragraph, table } from './markdown.ts';

interface Section {
  kind: KindNames;
  path: string;
}

/** With fewer rows in common, two tables are easier to read than a link. */
const minSharedRows = 5;
/** Longer paths are abbreviated in table rows, to leave room for the descriptions. */
const maxParentPathLength = 36;
/** The maximum that the schemas give to integers that have no other limit. */
const maxInt32 = 2 ** 31 - 1;
/** Fields whose object is documented under a sibling, where readers look for it: `onExit` holds `steps`. */
const linkedFields = new Set(['onExit']);

export const pageOf = ({ singular }: KindNames): string => `${singular}.md`;

const linkTo = (target: Section, from: Section): string =>
  `${target.kind === from.kind ? '' : pageOf(target.kind)}${anchor(target.path)}`;

export class FieldTables {
  readonly #reader: SchemaReader;
  /** The section that documents each object, keyed by the JSON of its fields. */
  readonly #sections = new Map<string, Section>();
  /** The sections that describe all their fields, with the content of each row. */
  readonly #complete = new Map<Section, Set<string>>();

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
    const nested = fields
      .filter(({ name }) => !linkedFields.has(name))
      .flatMap((field) =>
        this.#reader.fields(field.schema).length === 0 || this.#sectionOf(field)
          ? []
          : this.#sectionBlocks({ kind, path: `${path}.${field.name}` }, field.schema),
      );
    const contents = fields.map((field) => this.#contentOf(field));
    const twin = [...this.#complete].find(([, rows]) => [...rows].join() === contents.join())?.[0];
    if (!twin || !path.includes('.')) return [...head, ...this.#fieldBlocks(section, fields), ...nested];
    // The schemas differ only in what the tables do not show.
    this.#sections.set(JSON.stringify(fields), twin);
    return [];
  }

  /** Formats the table, without the rows that an earlier table has too if those are the majority. */
  #fieldBlocks(section: Section, fields: readonly SchemaField[]): string[] {
    const contents = fields.map((field) => this.#contentOf(field));
    const [closest] = [...this.#complete]
      .map(([base, rows]) => ({ base, shared: fields.filter((_, at) => rows.has(contents[at] ?? '')) }))
      .filter(({ shared }) => shared.length >= Math.max(minSharedRows, fields.length / 2))
      .sort((left, right) => right.shared.length - left.shared.length);
    const own = table(
      ['Field', 'Type', 'Required', 'Default', 'Description'],
      fields.filter((field) => !closest?.shared.includes(field)).map((field) => this.#row(section, field)),
    );
    if (!closest) {
      this.#complete.set(section, new Set(contents));
      return [own];
    }
    const { base, shared } = closest;
    return [
      own,
      paragraph(`These fields are the same as in [${base.kind.kind} ${code(base.path)}](${linkTo(base, section)}):
        ${codeList(shared.map(({ name }) => name))}.`),
    ];
  }

  #sectionOf({ schema }: SchemaField): Section | undefined {
    return this.#sections.get(JSON.stringify(this.#reader.fields(schema)));
  }

  /** Returns the field's row in a form that does not depend on its section. */
  #contentOf(field: SchemaField): string {
    return this.#row({ kind: names.Task, path: '' }, field).join('|');
  }

  /** If the fields are those of a task template's spec, returns the fields that only a Task has. */
  #omittedTaskFields(fields: readonly SchemaField[]): string[] | undefined {
    const task = this.#reader.kindSchema(names.Task) ?? {};
    const taskFields = this.#reader.fields(this.#reader.member(task, 'spec') ?? {}).map(({ name }) => name);
    const own = fields.map(({ name }) => name);
    const isTemplate = own.includes('containers') && own.every((name) => taskFields.includes(name));
    return isTemplate ? taskFields.filter((name) => !own.includes(name)) : undefined;
  }

  #row(section: Section, field: SchemaField): string[] {
    const { path } = section;
    const { name, schema, required } = field;
    const type = code(this.#reader.typeName(schema));
    const target = this.#sectionOf(field);
    return [
      code(`${path.length > maxParentPathLength ? '…' : path}.${name}`),
      target ? `[${type}](${linkTo(target, section)})` : type,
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
