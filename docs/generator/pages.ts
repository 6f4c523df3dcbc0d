/** Lists the generated pages of docs/reference. Paths are relative to that directory. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { apiPages } from './api-pages.ts';
import { cliPage } from './cli-page.ts';
import { componentsPage } from './components-page.ts';
import { keysPage } from './keys-page.ts';
import { withCurrentLimits } from './limits-page.ts';
import { generatedMarker } from './markdown.ts';
import { metricsPage } from './metrics-page.ts';
import { portsPage } from './ports-page.ts';

export const referenceDirectory = join(import.meta.dirname, '../reference');

/** Returns the current text of each page, by path. */
export async function referencePages(): Promise<Map<string, string>> {
  return new Map([
    ['cli.md', cliPage()],
    ['components.md', componentsPage()],
    ['labels-and-annotations.md', keysPage()],
    ['limits.md', withCurrentLimits(readFileSync(join(referenceDirectory, 'limits.md'), 'utf8'))],
    ['metrics.md', await metricsPage()],
    ['ports.md', portsPage()],
    ...apiPages().map(([file, text]) => [`api/${file}`, text] as const),
  ]);
}

/** Returns the generated pages that are on disk. The directory also holds handwritten pages. */
export function generatedFiles(): string[] {
  if (!existsSync(referenceDirectory)) return [];
  return readdirSync(referenceDirectory, { recursive: true, encoding: 'utf8' }).filter(
    (file) =>
      file.endsWith('.md') &&
      readFileSync(join(referenceDirectory, file), 'utf8').includes(`\n${generatedMarker}`),
  );
}
