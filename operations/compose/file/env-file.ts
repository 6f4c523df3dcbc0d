/** Parses `.env` and `env_file` files as Docker Compose does. Errors do not quote lines, which hold passwords. */
import { ApiError } from '../../../api/meta/api-error.ts';
import { messageOf } from '../../../lib/errors.ts';
import { decodeText } from '../../../lib/text-encoding.ts';
import { interpolate } from './interpolate.ts';

export type Environment = ReadonlyMap<string, string>;

interface EnvFile {
  file: string;
  bytes: Uint8Array;
  /** Whether quotes, `#` and `$` in values are ordinary characters. */
  isRaw?: boolean;
}

/** A value can refer to the variables in `outer` and, failing that, to those on earlier lines. */
export function parseEnvFile(
  { file, bytes, isRaw }: EnvFile,
  outer: Environment,
  onWarning: (text: string) => void,
): Map<string, string> {
  const found = new Map<string, string>();
  let line = 1;
  const expand = (text: string): string =>
    interpolate(text, {
      get: (name) => outer.get(name) ?? found.get(name),
      onUnset: (name) => onWarning(`${file}:${line}: the variable ${name} is not set, so it is empty`),
    });
  try {
    let rest = `${decodeText(bytes).replace(/\r\n?/g, '\n')}\n`;
    const take = (pattern: RegExp): string[] => {
      const match = pattern.exec(rest) ?? [''];
      rest = rest.slice(match[0].length);
      return match;
    };
    while (rest !== '') {
      if (take(/^[^\S\n]*(#.*)?\n/)[0]) {
        line++;
        continue;
      }
      const [, name, separator] = take(/^[^\S\n]*(?:export[ \t]+)?([\p{L}\d_.[\]-]+)[ \t]*([=:]|(?=\n))/u);
      if (name === undefined) throw new Error('expected NAME=VALUE');
      if (!separator) {
        const inherited = outer.get(name);
        if (inherited !== undefined) found.set(name, inherited);
      } else if (isRaw || !/^[ \t]*["']/.test(rest)) {
        const [text = ''] = take(/^[^\n]*/);
        const uncommented = text.trim().replace(/[ \u00a0]#.*/, '');
        found.set(name, isRaw ? text : expand(uncommented.trimEnd()));
      } else {
        const [, quote, text] = take(/^[ \t]*(["'])((?:\\.|(?!\1)[^\\])*)\1/s);
        if (text === undefined) throw new Error(`the value of ${name} has no closing quote`);
        found.set(name, quote === '"' ? expand(unescaped(text)) : text.replaceAll("\\'", "'"));
        line += text.split('\n').length - 1;
      }
    }
    return found;
  } catch (error) {
    throw new ApiError('BadRequest', `${file}:${line}: ${messageOf(error)}`);
  }
}

const escapes: Record<string, string> = { n: '\n', r: '\r', t: '\t', $: '$$', '"': '"', '\\': '\\' };

function unescaped(text: string): string {
  return text.replace(/\\(.)/g, (written, character: string) => escapes[character] ?? written);
}
