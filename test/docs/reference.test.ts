/** Checks that the generated pages in docs/reference are current and complete. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { internalPrograms, programs } from '../../docs/generator/components-page.ts';
import { escaped, table } from '../../docs/generator/markdown.ts';
import { generatedFiles, referenceDirectory, referencePages } from '../../docs/generator/pages.ts';
import { sourceFiles, textOf } from '../structure/source-tree.ts';

const pages = await referencePages();

describe('the generated reference', () => {
  it.each([...pages.keys()])('has a current %s', (file) => {
    const path = join(referenceDirectory, file);
    const committed = existsSync(path) ? readFileSync(path, 'utf8') : '';
    expect(committed, `docs/reference/${file} is out of date; run \`npm run docs\``).toBe(pages.get(file));
  });

  it('has no leftover pages', () => {
    const leftover = generatedFiles().filter((file) => !pages.has(file));
    expect(leftover, 'run `npm run docs` to delete these pages').toEqual([]);
  });

  it('describes every flag and field', () => {
    const undescribed = [...pages]
      .filter(([file]) => file !== 'ports.md')
      .flatMap(([, text]) => text.match(/^\| `.*\| (\.|Allowed values: [^|]*)? \|$/gm) ?? []);
    expect(undescribed).toEqual([]);
  });

  it('covers every program that the build bundles', () => {
    const bundled = [...textOf('build.mjs').matchAll(/'([\w/-]+main)': '/g)].map(([, entry]) => entry);
    const covered = [...programs().map(({ entry }) => entry), ...Object.keys(internalPrograms)];
    expect(covered.sort()).toEqual([...new Set(bundled)].sort());
  });

  // metric() omits a family without samples, so the generator's sample data could miss one unnoticed.
  it('lists every metric that the source writes with metric()', () => {
    const names = sourceFiles.flatMap((file) =>
      [...textOf(file).matchAll(/\bmetric\(\s*'(\w+)',\s*'(?:counter|gauge)'/g)].map(([, name]) => name),
    );
    expect(names.length).toBeGreaterThan(10);
    expect(names.filter((name) => !pages.get('metrics.md')?.includes(`\`${name}\``))).toEqual([]);
  });
});

it('escapes text that would break a table or be read as HTML', () => {
  expect(table(['A'], [[escaped('<name> | * `<a|b>`')]])).toBe(
    '| A |\n| --- |\n| \\<name> \\| \\* `<a\\|b>` |',
  );
});
