/**
 * A value of a Compose file that remembers where it was written, also after files are merged. Its accessors
 * check the type, so every error and warning can name the file, the line and the key.
 *
 * All scalars are text, because a variable can stand for any number or boolean.
 */
import { homedir } from 'node:os';
import { resolve } from 'node:path';
import type { ApiError } from '../../../api/meta/api-error.ts';
import { didYouMean, suggestionText } from '../../../api/meta/field-path.ts';
import { goDurationMs } from '../../../lib/duration.ts';
import { withSlashes } from '../../../lib/platform.ts';
import { errorAt, type Place } from '../../apply/source-text.ts';

export type Content = string | null | Value[] | Map<string, Value>;

export interface Origin {
  place: Place;
  /** The keys that lead to the value, such as `services.web.ports[0]`. */
  key: string;
  /** The directory that relative paths start from. */
  directory: string;
  /** The YAML tag, such as `!reset`. */
  tag?: string | undefined;
}

export type Warn = (at: Value, message: string) => void;

/** The keys that the Compose specification has and Gantry does not implement, separated by white space. */
export interface Unsupported {
  keys: string;
  warn: Warn;
}

const maxListedKeys = 12;

export class Value {
  readonly content: Content;
  readonly origin: Origin;

  constructor(content: Content, origin: Origin) {
    this.content = content;
    this.origin = origin;
  }

  with(content: Content): Value {
    return new Value(content, this.origin);
  }

  error(message: string): ApiError {
    const { place, key } = this.origin;
    return errorAt(place, key === '' ? message : `${key}: ${message}`);
  }

  /** Returns the message as one line that starts with the file, the line and the key. */
  located(message: string): string {
    const { place, key } = this.origin;
    return `${place.file}:${place.line}: ${key}: ${message}`;
  }

  get isText(): boolean {
    return typeof this.content === 'string';
  }

  /** Returns the value of a key, unless it is missing or null. */
  get(key: string): Value | undefined {
    const found = this.content instanceof Map ? this.content.get(key) : undefined;
    return found?.content === null ? undefined : found;
  }

  /** Returns the value at the keys and indexes of a path. Skips those that the file does not have. */
  below(path: readonly string[]): Value {
    return path.reduce<Value>(
      (at, key) => (Array.isArray(at.content) ? at.content[Number(key)] : at.get(key)) ?? at,
      this,
    );
  }

  /** Returns the content without its origins, for `JSON.stringify`. */
  toJSON(): unknown {
    return this.content instanceof Map ? Object.fromEntries(this.content) : this.content;
  }

  text(): string {
    if (typeof this.content === 'string') return this.content;
    const hint = this.content instanceof Map ? '; put text that contains ": " in quotes' : '';
    throw this.error(`expected a string${hint}`);
  }

  oneOf<const Choice extends string>(choices: readonly Choice[]): Choice {
    const found = choices.find((choice) => choice === this.text());
    if (found !== undefined) return found;
    throw this.unexpected(`one of ${choices.join(', ')}`, suggestion(this.text(), choices));
  }

  flag(): boolean {
    if (/^(true|yes|y|on)$/i.test(this.text())) return true;
    if (/^(false|no|n|off)$/i.test(this.text())) return false;
    throw this.unexpected('true or false');
  }

  count(): number {
    if (!/^\d{1,10}$/.test(this.text())) throw this.unexpected('a whole number');
    return Number(this.content);
  }

  number(): number {
    if (!/^(\d{1,9}(\.\d*)?|\.\d+)$/.test(this.text())) throw this.unexpected('a number such as 0.5');
    return Number(this.content);
  }

  /** As in Docker, `1k`, `1kb` and `1KiB` all mean 1024. */
  bytes(): number {
    const [, amount, unit = ' '] = /^(\d{1,15}(?:\.\d+)?) ?(?:([kmgt])i?)?b?$/i.exec(this.text()) ?? [];
    if (amount === undefined) throw this.unexpected('a size such as 512m or 2g');
    return Math.floor(Number(amount) * 1024 ** ' kmgt'.indexOf(unit.toLowerCase()));
  }

  durationMs(): number {
    const ms = goDurationMs(this.text());
    if (ms === undefined) throw this.unexpected('a duration such as 10s or 1m30s');
    return ms;
  }

  /** Reads the value as a file path, and resolves it against the directory of its Compose file. */
  path(): string {
    return resolve(this.origin.directory, withSlashes(this.text()).replace(/^~(?=\/|$)/, homedir));
  }

  list(): Value[] {
    if (Array.isArray(this.content)) return this.content;
    if (this.content === null) return [];
    throw this.error('expected a list, with "- " before each item');
  }

  oneOrMore(): Value[] {
    return this.isText ? [this] : this.list();
  }

  texts(): string[] {
    return this.list().map((item) => item.text());
  }

  entries(): [string, Value][] {
    if (this.content instanceof Map) return [...this.content];
    if (this.content === null) return [];
    throw this.error('expected a mapping of the form KEY: VALUE');
  }

  /** Returns the supported keys that are set. Warns of unsupported keys, and throws for unknown ones. */
  fields<const Key extends string>(supported: readonly Key[], unsupported?: Unsupported): Fields<Key> {
    const others = unsupported?.keys.split(/\s+/) ?? [];
    const found: Fields<Key> = {};
    for (const [key, value] of this.entries()) {
      if (supported.includes(key as Key)) {
        if (value.content !== null) found[key as Key] = value;
      } else if (others.includes(key)) unsupported?.warn(value, 'is not supported, and has no effect');
      else if (!key.startsWith('x-')) {
        const all = supported.length <= maxListedKeys ? `; expected one of ${supported.join(', ')}` : '';
        throw value.error(`unknown key${suggestion(key, [...supported, ...others]) || all}`);
      }
    }
    return found;
  }

  unexpected(expected: string, hint = ''): ApiError {
    return this.error(`expected ${expected}, got ${JSON.stringify(this.content)}${hint}`);
  }
}

export type Fields<Key extends string> = Partial<Record<Key, Value>>;

export function suggestion(word: string, candidates: Iterable<string>): string {
  const similar = didYouMean(word, candidates);
  return suggestionText(similar);
}
