/** Substitutes variables and removes quotes in the words of a Dockerfile, by BuildKit's rules. Pure functions. */
import { RE2JS } from 're2js';

export interface Expansion {
  values: ReadonlyMap<string, string>;
  escape: string;
  /** Whether quotes are ordinary characters, as in a here-document. */
  keepsQuotes?: boolean;
}

const maxDepth = 32;
/** Limits the length of an expanded word, which could otherwise double with each instruction, as in `ENV A=$A$A`. */
const maxLength = 1024 ** 2;

/** Throws Error if the word is malformed, or a required variable is missing. */
export function expand(word: string, expansion: Expansion): string {
  return new Expander(word, expansion).readUntil(undefined);
}

class Expander {
  readonly #text: string;
  readonly #expansion: Expansion;
  #at = 0;
  #depth = 0;

  constructor(text: string, expansion: Expansion) {
    this.#text = text;
    this.#expansion = expansion;
  }

  /** Expands the text up to the character `end`, and consumes `end`. With `isPattern`, keeps escape characters. */
  readUntil(end: string | undefined, { isPattern = false } = {}): string {
    const { escape: mark, keepsQuotes } = this.#expansion;
    const isInQuotes = end === '"';
    let result = '';
    for (let next = this.#text[this.#at++]; next !== end; next = this.#text[this.#at++]) {
      if (next === undefined) throw new Error(`a closing ${end} is missing`);
      const following = this.#text[this.#at] ?? '';
      if (next === '$') result += this.#readVariable();
      else if (next === mark && (!isInQuotes || `"$${mark}`.includes(following)))
        result += (isPattern ? '\\' : '') + this.#take(/./sy);
      else if (next === '"' && !keepsQuotes) result += this.readUntil('"');
      else if (next === "'" && !keepsQuotes && !isInQuotes) result += this.#readSingleQuoted();
      else result += next;
      if (result.length > maxLength) throw new Error('the value is longer than 1 MiB');
    }
    return result;
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0] ?? '';
    this.#at += found.length;
    return found;
  }

  #readSingleQuoted(): string {
    const text = this.#take(/[^']*'/y);
    if (text === '') throw new Error("a closing ' is missing");
    return text.slice(0, -1);
  }

  #readVariable(): string {
    const hasBraces = this.#take(/\{/y) !== '';
    const name = this.#take(/\d+|[@*#?$!-]|[\p{L}\d_]+/uy);
    const value = this.#expansion.values.get(name);
    if (!hasBraces) return name === '' ? '$' : (value ?? '');
    const operator = this.#take(/\}|:?[-+?]|##?|%%?|\/\/?/y);
    if (name === '' || operator === '') throw new Error(`invalid substitution after \${${name}`);
    if (operator === '}') return value ?? '';
    if (++this.#depth > maxDepth) throw new Error('variables are nested too deeply');
    const result = /[-+?]/.test(operator)
      ? withDefault({ name, value }, operator, this.readUntil('}'))
      : this.#readEdit(value ?? '', operator);
    this.#depth--;
    return result;
  }

  /** Applies an operator that removes or replaces what a pattern matches. */
  #readEdit(value: string, operator: string): string {
    const isReplacement = operator.startsWith('/');
    const pattern = this.readUntil(isReplacement ? '/' : '}', { isPattern: true });
    const source = (pattern.match(/\\.|./gsu) ?? [])
      .map((part) =>
        part === '*'
          ? /^[#%]$/.test(operator)
            ? '.*?'
            : '.*'
          : part === '?'
            ? '.'
            : RE2JS.quote(part.replace(/^\\/, '')),
      )
      .join('');
    const matcher = (text: string) => RE2JS.compile(text, RE2JS.DOTALL).matcher(value);
    if (isReplacement) {
      const [found, replacement] = [matcher(source), this.readUntil('}')];
      let [result, done] = ['', 0];
      for (let more = true; more && found.find(); more = operator === '//') {
        result += value.slice(done, found.start()) + replacement;
        done = found.end();
      }
      return result + value.slice(done);
    }
    const kept = { '%': `^(.*)${source}$`, '%%': `^(.*?)${source}$` }[operator] ?? `^${source}(.*)$`;
    const found = matcher(kept);
    return found.find() ? (found.group(1) ?? '') : value;
  }
}

function withDefault(
  { name, value }: { name: string; value: string | undefined },
  operator: string,
  operand: string,
): string {
  const isSet = value !== undefined && !(operator.startsWith(':') && value === '');
  if (operator.endsWith('+')) return isSet ? operand : '';
  if (isSet) return value;
  if (operator.endsWith('?')) throw new Error(`${name}: ${operand || 'the variable has no value'}`);
  return operand;
}
