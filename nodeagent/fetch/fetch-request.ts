/**
 * Parses the arguments of `gantry-fetch`. Each option applies to the URL or path that follows it:
 *
 *   gantry-fetch --extract https://example.com/tools.tgz --executable --output=run /run/files/0
 *
 * Pure functions.
 */
import { basename } from 'node:path/posix';

export interface FetchRequest {
  /** The source: an http:// or https:// URL, or an absolute file path. */
  from: string;
  /** The destination path, relative to the working directory. */
  to: string;
  executable: boolean;
  /** Whether to extract the file if it has an archive extension. */
  extract: boolean;
  /** Whether the node's cached copy of the file may be used instead of downloading the file again. */
  cache: boolean;
}

/** The options that take no value, with their descriptions. */
export const fetchSwitches = {
  executable: 'make the file executable',
  extract: 'extract the file if its name has an archive extension',
  cache: "use the node's cached copy of the file, if it has one",
} satisfies Partial<Record<keyof FetchRequest, string>>;

/** Parses the command-line arguments. Throws an Error if one is invalid. */
export function parseFetchRequests(words: readonly string[]): FetchRequest[] {
  const requests: FetchRequest[] = [];
  let options: Partial<FetchRequest> = {};
  for (const word of words) {
    if (word.startsWith('--')) options = { ...options, ...optionOf(word) };
    else {
      requests.push(requestOf(word, options));
      options = {};
    }
  }
  return requests;
}

function optionOf(word: string): Partial<FetchRequest> {
  const [, output] = /^--output=(.+)$/s.exec(word) ?? [];
  if (output !== undefined) return { to: output };
  const flag = word.slice(2);
  if (Object.hasOwn(fetchSwitches, flag)) return { [flag]: true };
  throw new Error(
    `unknown option ${word}; valid options are --executable, --extract, --cache and --output=PATH`,
  );
}

function requestOf(from: string, { to = nameOf(from), ...options }: Partial<FetchRequest>): FetchRequest {
  if (!/^(https?:\/\/|\/)/i.test(from))
    throw new Error(`cannot fetch ${from}: only http://, https:// and absolute paths are supported`);
  const parts = to.split('/').filter((part) => part !== '' && part !== '.');
  if (parts.length === 0 || parts.includes('..') || to.startsWith('/'))
    throw new Error(
      `cannot fetch ${from} to ${JSON.stringify(to)}: the destination must be a relative path inside the working directory`,
    );
  return { executable: false, extract: false, cache: false, ...options, from, to: parts.join('/') };
}

function nameOf(from: string): string {
  return from.startsWith('/') ? basename(from) : decodeURIComponent(basename(new URL(from).pathname));
}
