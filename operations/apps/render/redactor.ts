/**
 * Keeps the content of decrypted files out of messages, because viewers can read the status and the log.
 *
 * A template can encode, cut or reformat a value, so a search for the value would miss it. Invariant: a message keeps
 * only positions, field names, and words that look like prose or names and have nothing in common with a secret.
 */
import { parseAllDocuments } from 'yaml';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { isJsonObject } from '../../../lib/json.ts';

const mark = '[redacted]';
/** Messages and secrets are divided into words in the same way. */
const wordPattern = /[^\s"'`()[\]{}<>/:,=;?|…]+/g;
const assignment = /^\s*(?:export |- )?([A-Za-z_][\w.-]*)(?:\s*=|:(?=\s|$))\s*(?!=)(.*)/;
const fieldName = /^[\w./-]{1,253}$/;
const objectName = /^[a-z\d][a-z\d.-]{0,252}$/;
const proseOrCamelCase =
  /^(?:[a-z]+|[A-Z][a-z]*|(?:[A-Z]{0,4}[a-z]{2,})(?:[A-Z]{1,4}[a-z]{2,})*(?:IP|ID|API|URL)?s?)$/;
const numberedName = /^(?:[a-z]+\d{1,2}[a-z]*|v\d(?:alpha|beta)\d)$/;
const acronym = /^(?:API|CA|CPU|CRD|DNS|HTTPS?|IP|JSON|KEY|LFS|OCI|RFC|SOPS|TCP|TLS|UDP|URL|VALUE|YAML)s?$/;
const beforeLine = /(?:\.(?:ya?ml|json|tpl|txt|env)|output of \w+):(?:\d+:)?$|\b(?:line|column) $|\w\[$/;
const beforeLimit = /\b(?:than|least|most|between|and|after|release|code|RFC) $/;
/** Comments and long texts contain these words, and no message can be read without them. */
const functionWords = new Set(
  'a an and are be but by for from has in is it must no not of on or that the this to with'.split(' '),
);
const maxWordsOfPassphrase = 12;
const maxPartLength = 40;
/** A word that shares this many consecutive characters with a secret is hidden. */
const sharedLength = 12;
/** Shorter words occur in other text by chance, so they are compared only as a whole. */
const minEmbeddedLength = 4;

const wordsOf = (text: string): string[] => text.match(wordPattern) ?? [];
const bare = (word: string): string => word.toLowerCase().replace(/^[^a-z\d]+(?=[a-z\d])|\.+$/g, '');

/** Removes the excerpts that `errorAt` adds to a message. */
export const withoutSourceLines = (text: string): string => text.replace(/\n *\d* \| .*/g, '');

export class Redactor {
  readonly #isFile: (path: string) => boolean;
  readonly #fields = new Set<string>();
  /** The kinds and names of objects, which the status lists anyway. */
  readonly #names = new Set<string>();
  readonly #values = new Set<string>();
  /** The words of the values, in lower case. */
  readonly #words = new Set<string>();
  /** All words of the files, including those of comments, tags and anchors. */
  readonly #fileWords = new Set<string>();
  /** The values in lower case, and in base64. */
  #forms = '';

  /** A message may name any path for which `isFile` returns true. */
  constructor(isFile: (path: string) => boolean = () => false) {
    this.#isFile = isFile;
  }

  get values(): ReadonlySet<string> {
    return this.#values;
  }

  /** Adds the content of a file in any format. Only its field names stay visible. */
  addFile(text: string): this {
    for (const word of wordsOf(text)) if (!functionWords.has(bare(word))) this.#fileWords.add(bare(word));
    const documents = tryOrUndefined(() =>
      parseAllDocuments(text, { schema: 'failsafe', uniqueKeys: false, logLevel: 'silent' }).map(
        (document): unknown => (document.errors.length > 0 ? undefined : document.toJS()),
      ),
    );
    if (documents?.every((value) => typeof value === 'object' || value === '')) return this.add(documents);
    const lines = text.trim().split('\n');
    for (const line of lines) {
      const [, name, value = line] = assignment.exec(line) ?? [];
      // A file of one line may be a password that contains "=".
      if (name !== undefined && (lines.length > 1 || !/[a-z]/.test(name))) this.#fields.add(name);
      else if (name !== undefined) this.add(line);
      if (!/^\s*# /.test(line))
        this.add(
          value
            .replace(/\s+#\s.*/, '')
            .trim()
            .replace(/^(["'])(.*)\1$/, '$2'),
        );
    }
    return this;
  }

  /** Adds the strings and numbers of a JSON value. */
  add(value: unknown): this {
    if (typeof value === 'string' || typeof value === 'number') this.#addValue(String(value));
    else if (Array.isArray(value)) for (const item of value) this.add(item);
    else if (isJsonObject(value)) this.#addObject(value);
    return this;
  }

  #addObject(object: Record<string, unknown>): void {
    for (const [key, member] of Object.entries(this.#withoutIdentity(object))) {
      // In `{password: one,two}`, the end of the value becomes a key without a value.
      if (member === null || !fieldName.test(key)) this.#addValue(key);
      else for (const word of wordsOf(key)) this.#fields.add(word);
      this.add(member);
    }
  }

  /** Records the kind and the name of an API object as public, and returns its other fields. */
  #withoutIdentity(object: Record<string, unknown>): object {
    const { apiVersion, kind, metadata } = object;
    if (typeof apiVersion !== 'string' || typeof kind !== 'string' || !isJsonObject(metadata)) return object;
    const names = ['name', 'namespace'].filter((field) => objectName.test(String(metadata[field] ?? '')));
    for (const name of [
      ...wordsOf(apiVersion),
      kind,
      kind.toLowerCase(),
      ...names.map((field) => metadata[field]),
    ])
      this.#names.add(String(name));
    // A definition has descriptions with most words of the language, and no secrets.
    if (kind === 'CustomResourceDefinition') return {};
    const blank = Object.fromEntries(names.map((field) => [field, '']));
    return { ...object, apiVersion: '', kind: '', metadata: { ...metadata, ...blank } };
  }

  #addValue(value: string): void {
    if (value === '' || this.#values.has(value)) return;
    this.#values.add(value);
    const decoded = /^[\w+/\s]{2,}=*\s*$/.test(value) ? Buffer.from(value, 'base64').toString() : '';
    if (/^[ -~\t\r\n]+$/.test(decoded)) this.#addValue(decoded.trim());
    // Text before the value shifts its encoding by up to two bytes.
    const encoded = ['', ' ', '  '].map((before) => Buffer.from(before + value).toString('base64'));
    this.#forms += `\n${value.toLowerCase()}\n${encoded.join('\n')}`;
    const words = wordsOf(value).map(bare);
    for (const word of [...words, ...wordsOf(encoded[0]!).map(bare)])
      if (words.length <= maxWordsOfPassphrase || !functionWords.has(word)) this.#words.add(word);
  }

  /** Returns what is safe to show of an error or a warning. */
  message(text: string): string {
    return this.#replace(withoutSourceLines(text), (word, before) => {
      if (/^\d{1,6}$/.test(word) && beforeLine.test(before)) return true;
      if (/^\d{1,6}\.?$/.test(word)) return beforeLimit.test(before) && !this.#isSecret(word);
      return this.#isPublic(word) || (this.#hasSafeShape(word) && !this.#isSecret(word));
    });
  }

  /** The output of a build has no fixed form, so it loses only the words that have something in common with a secret. */
  programOutput(text: string): string {
    return this.#replace(text, (word) => this.#isPublic(word) || !this.#isSecret(word));
  }

  /** Hides everything between the first and the last unsafe word of each run of characters without a space. */
  #replace(text: string, isSafe: (word: string, before: string) => boolean): string {
    return text.replace(/\S+/g, (run, offset: number) => {
      const [, path = '', position = ''] = /^[("'`]?([\w./-]+)((?::\d+){0,2}[)"'`:;,]*)$/.exec(run) ?? [];
      if (/[./]|:\d/.test(path + position) && !this.#values.has(path) && this.#isFile(path)) return run;
      const unsafe = [...run.matchAll(wordPattern)].filter(({ 0: word, index }) => {
        const at = offset + index;
        return !isSafe(word, text.slice(Math.max(0, at - 40), at));
      });
      const [first, last] = [unsafe[0], unsafe.at(-1)];
      if (!first || !last) return this.#values.has(run) && wordsOf(run).length !== 1 ? mark : run;
      const rest = run.slice(last.index + last[0].length).replace(/^=+/, '');
      return `${run.slice(0, first.index)}${mark}${rest}`;
    });
  }

  #isPublic(word: string): boolean {
    return this.#names.has(word) || (this.#fields.has(word) && !this.#values.has(word));
  }

  #isSecret(word: string): boolean {
    const isKnown = (part: string): boolean => this.#words.has(bare(part)) || this.#fileWords.has(bare(part));
    if (isKnown(word)) return true;
    const segments = word.split('.').map((segment) => (this.#isPublic(segment) ? '' : segment));
    const rest = segments.join('.');
    const lower = rest.toLowerCase();
    for (let start = 0; start < rest.length; start++) {
      for (let length = minEmbeddedLength; length <= sharedLength; length++)
        if (start + length <= rest.length && this.#words.has(lower.slice(start, start + length))) return true;
      if (start + sharedLength <= rest.length && this.#occurs(rest.slice(start, start + sharedLength)))
        return true;
    }
    return segments.some(
      (segment) =>
        (segment.length >= minEmbeddedLength && this.#occurs(segment)) ||
        segment.split(/[_-]/).some((part) => part !== '' && this.#words.has(part.toLowerCase())),
    );
  }

  #occurs(text: string): boolean {
    return this.#forms.includes(text) || this.#forms.includes(text.toLowerCase());
  }

  #hasSafeShape(word: string): boolean {
    if (/^[#*$&@!%+]$/.test(word)) return true;
    const isSafePart = (part: string, index: number, { length }: readonly string[]): boolean =>
      part === '' ||
      (part.length <= maxPartLength &&
        [proseOrCamelCase, numberedName, acronym].some((shape) => shape.test(part))) ||
      (length > 1 && /^[A-Z]+$/.test(part)) ||
      (index > 0 && /^\d{1,2}$/.test(part));
    return word
      .split('.')
      .every((segment) => this.#isPublic(segment) || segment.split(/[_-]/).every(isSafePart));
  }
}
