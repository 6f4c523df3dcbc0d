/** Tells Compose files from manifests. Every `-f` loads this module, so it does not import the Compose reader. */
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';

const defaultNames = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];

/** For a file that is not a valid manifest, returns whether its author meant it as a Compose file. */
export function looksLikeCompose(bytes: Buffer, file: string): boolean {
  // The keys are ASCII, so drop all other bytes. The patterns then match in any encoding, including UTF-16.
  const text = bytes.toString('latin1').replace(/[^\t\n\r -~]/g, '');
  if (/^(apiVersion|kind):/m.test(text)) return false;
  return (
    basename(file).includes('compose') ||
    /^(services|include|volumes|networks|secrets|configs) *:|^ *\{?\s{0,9}"services" *:/m.test(text)
  );
}

/** Returns the files that `docker compose` reads in the directory if it gets no -f. */
export function defaultComposeFiles(directory: string): string[] {
  const first = (names: readonly string[]): string[] =>
    names
      .map((name) => join(directory, name))
      .filter(existsSync)
      .slice(0, 1);
  const main = first(defaultNames);
  return main.length === 0
    ? []
    : [...main, ...first(defaultNames.map((name) => name.replace('.', '.override.')))];
}
