/** `npm run docs`: writes the generated pages of docs/reference, and deletes the pages of removed kinds. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { generatedFiles, referenceDirectory, referencePages } from './pages.ts';

const pages = await referencePages();
for (const file of generatedFiles()) if (!pages.has(file)) rmSync(join(referenceDirectory, file));
for (const [file, text] of pages) {
  const path = join(referenceDirectory, file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}
