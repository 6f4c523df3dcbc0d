/**
 * Reads nested input within limits, as bounded-decompression.ts does for compressed input. A few bytes can stand
 * for millions of values, and building them would stall a process that tenants share (R14).
 *
 * Invariant: a limit covers the whole input, and is checked before the work that it bounds.
 */

export interface InputLimits {
  depth: number;
  /** Fields and list items, at all depths. */
  values: number;
  /** Fields have their own limit, because their names cost more to parse than values. */
  fields: number;
}

/** The limits of a request body, and so of any one object. */
export const objectLimits: InputLimits = { depth: 64, values: 200_000, fields: 50_000 };

/** The message is a clause about the input, such as "it has more than 10 fields". */
export class InputLimitError extends Error {}

/** The YAML parser searches the whole document for the anchor of each alias. */
const maxAliasSteps = 10_000_000;

const encoder = new TextEncoder();
const [quote, backslash, openBrace, closeBrace, openBracket, closeBracket, colon, comma] =
  encoder.encode('"\\{}[]:,');

/** Counts the parts of one input, in whichever encodings they have. The methods throw InputLimitError. */
export class InputBudget {
  readonly #limits: InputLimits;
  #values = 0;
  #fields = 0;

  constructor(limits: InputLimits = objectLimits) {
    this.#limits = limits;
  }

  count(values: number, fields = 0): void {
    const limits = this.#limits;
    this.#values += values;
    this.#fields += fields;
    if (this.#values > limits.values)
      throw new InputLimitError(
        `it has more than ${limits.values} values, counting all fields and list items`,
      );
    if (this.#fields > limits.fields) throw new InputLimitError(`it has more than ${limits.fields} fields`);
  }

  /** Counts JSON without parsing it. Returns the number of its fields, including repeated ones. */
  countJson(json: Uint8Array): number {
    const limits = this.#limits;
    let depth = 0;
    let fields = 0;
    let values = 0;
    for (let at = 0; at < json.length && values <= limits.values; at++) {
      const byte = json[at];
      if (byte === quote) at = endOfString(json, at);
      else if (byte === colon) fields++;
      else if (byte === comma) values++;
      else if (byte === openBrace || byte === openBracket) {
        values++;
        this.#requireDepth(++depth);
      } else if (byte === closeBrace || byte === closeBracket) depth--;
    }
    this.count(values, fields);
    return fields;
  }

  /** Counts the output of the YAML lexer. Each token counts as a value, because YAML is that much slower to parse. */
  countYaml(tokens: Iterable<string>): void {
    let [brackets, indicators, aliases] = [0, 0, 0];
    for (const token of tokens) {
      if (++this.#values > this.#limits.values)
        throw new InputLimitError(`it has more than ${this.#limits.values} YAML tokens`);
      if (token === '[' || token === '{') this.#requireDepth(++brackets);
      else if (token === ']' || token === '}') brackets = Math.max(0, brackets - 1);
      else if (token[0] === '*') aliases++;
      // Indicators in a row, as in `- - a`, nest without indentation.
      if (token === '-' || token === '?' || token === ':') this.#requireDepth(++indicators);
      else if (token[0] !== ' ' && token[0] !== '\t') indicators = 0;
    }
    if (aliases * this.#values > maxAliasSteps)
      throw new InputLimitError(`it has ${aliases} aliases, which is too many for its size`);
  }

  #requireDepth(depth: number): void {
    if (depth > this.#limits.depth)
      throw new InputLimitError(`it is nested deeper than ${this.#limits.depth} levels`);
  }
}

/** Throws InputLimitError or SyntaxError. The type `T` is not checked. */
export function parseBoundedJson<T = unknown>(json: { toString(): string }, limits?: InputLimits): T {
  new InputBudget(limits).countJson(json instanceof Uint8Array ? json : encoder.encode(json.toString()));
  return JSON.parse(json.toString());
}

/** Returns the index of the quote that closes the string at `start`, or the end if there is none. */
function endOfString(json: Uint8Array, start: number): number {
  let at = start + 1;
  while (at < json.length && json[at] !== quote) at += json[at] === backslash ? 2 : 1;
  return at;
}
