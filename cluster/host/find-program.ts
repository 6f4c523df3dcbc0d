/** Finds an installed program. */
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { toolEnvironment } from '../../nodeagent/command.ts';

/**
 * Returns the path of the program, or undefined if it is not installed. By default, this function searches the
 * engines and the system directories, which are the only ones that the node agent searches.
 */
export function findProgram(name: string, path: string = toolEnvironment.PATH): string | undefined {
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
