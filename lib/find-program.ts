/** Finds an installed program. */
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { ownEngines, withEngines } from './engines.ts';

/**
 * Returns the path of the program, or undefined if it is not installed. By default, this function searches the
 * engines and the system directories, where the node agent looks for its tools.
 */
export function findProgram(name: string, path: string = withEngines(ownEngines)): string | undefined {
  return path
    .split(delimiter)
    .filter((directory) => directory !== '')
    .map((directory) => join(directory, name))
    .find(isExecutable);
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
