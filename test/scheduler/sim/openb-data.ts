/** Locates the optional openb traces: in GANTRY_DATA, or else in ../shared/data next to the repository. */

import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Prerequisite } from '../../kit/prerequisites.ts';

const directory = join(
  process.env['GANTRY_DATA'] ?? resolve(import.meta.dirname, '../../../../shared/data'),
  'openb',
);

/** Optional, because the traces are not part of the repository. */
export const openbTraces: Prerequisite = {
  isMet: existsSync(directory),
  reason: 'the openb traces are missing; set GANTRY_DATA to the directory that contains openb/',
  isOptional: true,
};

export function readOpenb(file: string): string {
  return readFileSync(join(directory, file), 'utf8');
}
