/**
 * Finds the test files of each tier. A test's tags decide its tier: `release` if it has that tag, otherwise `ci` if it
 * has that one, and otherwise `unit`. A `// @module-tag` comment tags a whole file, and the `tags` option a suite or a test.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

export const root = resolve(import.meta.dirname, '../..');

export type Tier = 'unit' | 'ci' | 'release';

export function isTier(name: string): name is Tier {
  return ['unit', 'ci', 'release'].includes(name);
}

/** Returns the tier of a test with these tags, which include those of its suites and its file. */
export function tierOf(tags: readonly string[]): Tier {
  if (tags.includes('release')) return 'release';
  return tags.includes('ci') ? 'ci' : 'unit';
}

export interface TestFile {
  /** Relative to the repository's root. */
  path: string;
  /** The `*.suite.ts` files whose tests it runs. */
  suites: string[];
  /** The tier of the tests that have no tag of their own. */
  defaultTier: Tier;
  /** The tiers that the file has tests in. */
  tiers: Set<Tier>;
}

const textOf = (path: string): string => readFileSync(join(root, path), 'utf8');

/** Reads the tags from the text, because loading a file only to skip its tests takes seconds. */
function readTestFile(path: string): TestFile {
  const own = textOf(path);
  const suites = [...own.matchAll(/from '(\S+\.suite\.ts)'/g)].map(([, file = '']) =>
    join(dirname(path), file),
  );
  const text = [own, ...suites.map(textOf)].join('\n');
  const fileTags = [...text.matchAll(/@module-tag (\w+)/g)].map(([, tag = '']) => tag);
  const testTags = [...text.matchAll(/\btags\b.*\['(ci|release)'\]/g)].map(([, tag = '']) => tag);
  const defaultTier = tierOf(fileTags);
  return {
    path,
    suites,
    defaultTier,
    tiers: new Set([defaultTier, ...testTags.map((tag) => tierOf([...fileTags, tag]))]),
  };
}

export const testFiles: TestFile[] = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .sort()
  .map((file) => readTestFile(`test/${file}`));
