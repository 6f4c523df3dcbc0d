/**
 * Implements CEL's `strings.quote` and `string.format`. The latter supports these format verbs from cel-go:
 * %s %d %f %e %b %o %x %X.
 */
const escapes: Readonly<Record<string, string>> = {
  '\x07': 'a',
  '\b': 'b',
  '\f': 'f',
  '\n': 'n',
  '\r': 'r',
  '\t': 't',
  '\v': 'v',
  '\\': '\\',
  '"': '"',
};

/** Returns the text as a CEL string literal. Throws if that is longer than `longest` characters. */
export function quoteCelString(text: string, longest: number): string {
  const escaped = text.replace(/[\p{Cc}"\\]/gu, (letter) =>
    escapes[letter] ? `\\${escapes[letter]}` : letter,
  );
  if (escaped.length + 2 > longest)
    throw new Error(`the result of strings.quote() is too long (limit: ${longest} characters)`);
  return `"${escaped}"`;
}

const verb = /%(%|(?:\.(\d{1,2}))?([a-zA-Z]))/g;

/**
 * Formats values like CEL's `string.format`. Throws on an unknown verb, a value of the wrong type, or a
 * result longer than `longest` characters.
 */
export function formatCelString(text: string, values: readonly unknown[], longest: number): string {
  let next = 0;
  let made = text.length;
  return text.replace(verb, (_all, percent: string, precision: string | undefined, letter: string) => {
    if (percent === '%') return '%';
    if (next >= values.length) throw new Error(`index ${next} out of range`);
    const piece = formatValue(letter, values[next++], precision === undefined ? 6 : Number(precision));
    made += piece.length;
    if (made > longest) throw new Error(`the result of format() is too long (limit: ${longest} characters)`);
    return piece;
  });
}

function formatValue(letter: string, value: unknown, precision: number): string {
  switch (letter) {
    case 's':
      return shown(value);
    case 'd':
      return whole(value).toString();
    case 'b':
      return typeof value === 'boolean' ? String(Number(value)) : whole(value).toString(2);
    case 'o':
      return whole(value).toString(8);
    case 'x':
      return hexadecimal(value);
    case 'X':
      return hexadecimal(value).toUpperCase();
    case 'f':
      return decimal(value).toFixed(precision);
    case 'e':
      return decimal(value)
        .toExponential(precision)
        .replace(/e([+-])(\d)$/, 'e$10$2');
    default:
      throw new Error(`unrecognized formatting clause "${letter}"`);
  }
}

function shown(value: unknown): string {
  if (value instanceof Date) return value.toISOString();
  if (Array.isArray(value)) return `[${value.map(shown).join(', ')}]`;
  if (value !== null && typeof value === 'object') throw new Error('no such overload: %s of a map');
  return String(value);
}

function whole(value: unknown): bigint {
  if (typeof value !== 'bigint')
    throw new Error(
      'format() got a value of the wrong type for %d, %b, %o, %x or %X; an integer always works',
    );
  return value;
}

function decimal(value: unknown): number {
  if (typeof value !== 'number' && typeof value !== 'bigint')
    throw new Error('format() requires a number for %f or %e, but got a value of another type');
  return Number(value);
}

function hexadecimal(value: unknown): string {
  return typeof value === 'string' ? Buffer.from(value).toString('hex') : whole(value).toString(16);
}
