/** Lists and reads the source files for the structure tests. Paths are relative to the repository. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';

export const root = resolve(import.meta.dirname, '../..');

export const sourceFolders = [
  'lib',
  'api/meta',
  'api/kinds',
  'api/store',
  'api/server',
  'client',
  'controllers',
  'scheduler',
  'nodeagent',
  'mesos',
  'operations',
  'cli',
  'cluster',
  'dashboard/protocol',
  'dashboard/server',
  'dashboard/web',
];

/** The guides to the code of single folders, which the folder map in ARCHITECTURE.md links to. */
export const folderGuides = ['api', 'controllers', 'scheduler', 'nodeagent', 'cluster'].map(
  (folder) => `${folder}/README.md`,
);

export const sourceFiles: string[] = sourceFolders
  .flatMap((folder) => filesBelow(join(root, folder)))
  .map((file) => relative(root, file));

function filesBelow(directory: string): string[] {
  return readdirSync(directory).flatMap((name) => {
    const path = join(directory, name);
    if (statSync(path).isDirectory()) return filesBelow(path);
    return /\.tsx?$/.test(path) ? [path] : [];
  });
}

export function textOf(file: string): string {
  return readFileSync(join(root, file), 'utf8');
}
