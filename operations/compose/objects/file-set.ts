/** Collects the files of one ConfigMap or Secret. */
import { isUtf8 } from 'node:buffer';
import type { Value } from '../file/value.ts';
import { type ComposeObject, composeObject, type Json } from './compose-object.ts';

export type FileSetKind = 'ConfigMap' | 'Secret';

export class FileSet {
  readonly kind: FileSetKind;
  readonly name: string;
  readonly #contents = new Map<string, Buffer>();

  constructor(kind: FileSetKind, name: string) {
    this.kind = kind;
    this.name = name;
  }

  /** Adds a file. Returns its key in the ConfigMap or Secret, which is as close to `path` as the API allows. */
  add(path: string, content: Buffer): string {
    const key = unusedName(path.slice(-200).replace(/^\.\.|[^\w.-]/g, '_'), this.#contents);
    this.#contents.set(key, content);
    return key;
  }

  /** Returns no object if the set is empty. */
  objects(at: Value, labels: Json): ComposeObject[] {
    if (this.#contents.size === 0) return [];
    const { kind, name } = this;
    const isText = (content: Buffer): boolean =>
      kind === 'ConfigMap' && isUtf8(content) && !content.includes(0);
    const encoded = (encoding: 'utf8' | 'base64'): Json =>
      Object.fromEntries(
        [...this.#contents]
          .filter(([, content]) => isText(content) === (encoding === 'utf8'))
          .map(([key, content]) => [key, content.toString(encoding)]),
      );
    // A Secret uses `data`, because with `stringData` kubectl would not remove the keys of deleted files.
    const data =
      kind === 'Secret'
        ? { data: encoded('base64') }
        : { data: encoded('utf8'), binaryData: encoded('base64') };
    return [composeObject(at, { apiVersion: 'v1', kind, metadata: { name, labels }, ...data })];
  }
}

export function unusedName(wanted: string, used: ReadonlyMap<string, unknown>): string {
  let name = wanted;
  for (let number = 2; used.has(name); number++) name = `${wanted}-${number}`;
  return name;
}
