/** Compose projects for tests: the corpus, and temporary directories. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { defaultComposeFiles } from '../../../operations/compose/detect.ts';
import { readLocalFile } from '../../../operations/compose/file/local-file.ts';
import { loadProject, type Project } from '../../../operations/compose/file/project.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

export const corpusPath = (name: string): string => join(import.meta.dirname, 'corpus', name);
export const corpus: string[] = readdirSync(corpusPath('.'));
export const shellVariables = { USER: 'alice' };

export type Files = Record<string, string | Buffer>;

export function projectIn(directory: string, warnings: string[] = []): Project {
  const files = defaultComposeFiles(directory).map((file) => readLocalFile(file));
  return loadProject({ files, env: shellVariables, onWarning: (text) => warnings.push(text) });
}

/** Returns a directory named `shop` that exists until the test ends. */
export function directoryWith(files: Files): string {
  const parent = scratchPath('gantry-compose-');
  onTestFinished(() => rmSync(parent, { recursive: true, force: true }));
  writeFiles(join(parent, 'shop'), files);
  return join(parent, 'shop');
}

export function writeFiles(directory: string, files: Files): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
}
