// @module-tag ci
/** The build rewrites leading object spreads with a regular expression, which must match only code. */
import { transform } from 'esbuild';
import { expect, test } from 'vitest';
import { sourceFiles, textOf } from './source-tree.ts';

const leadingSpread = /\{(?=\s+\.\.\.[\w(])/;

test('no string in the source looks like a leading object spread', async () => {
  expect(textOf('build.mjs')).toContain(leadingSpread.source);
  const files = sourceFiles.filter((file) => file.endsWith('.ts') && leadingSpread.test(textOf(file)));
  expect(files.length).toBeGreaterThan(100);
  // Minification removes white space everywhere but in strings.
  const minified = await Promise.all(
    files.map((file) => transform(textOf(file), { loader: 'ts', minifyWhitespace: true })),
  );
  expect(files.filter((_file, at) => leadingSpread.test(minified[at]!.code))).toEqual([]);
});
