/** Reads a `command` or `entrypoint`. As in Docker Compose, a string is split into words, but no shell runs it. */
import type { Value, Warn } from './value.ts';

const escapes: Record<string, string> = { n: '\n', t: '\t' };

export function readCommand(value: Value, warn: Warn): string[] {
  if (!value.isText) return value.texts();
  const words: string[] = [];
  const word = /\s*(?:((?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s'"\\;&|<>])+)|(\S))/gsy;
  for (const [, text = '', other] of value.text().matchAll(word)) {
    if (text.startsWith('#')) break;
    if (other === undefined) {
      words.push(unquoted(text));
      continue;
    }
    if (`'"\\`.includes(other)) throw value.error(`has an unmatched ${other}`);
    warn(value, `the text from "${other}" on is ignored, because no shell runs the command; use sh -c '...'`);
    break;
  }
  return words;
}

function unquoted(word: string): string {
  return word.replace(
    /'([^']*)'|"((?:\\.|[^"\\])*)"|\\./gs,
    (escaped, single?: string, double?: string) =>
      single ?? (double ?? escaped).replace(/\\(.)/gs, (_, next: string) => escapes[next] ?? next),
  );
}
