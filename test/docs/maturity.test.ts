import { expect, it } from 'vitest';
import { textOf } from '../structure/source-tree.ts';
import { testFiles } from '../tiers/test-files.ts';
import { documents } from './manual.ts';

/** These pages explain or combine features that have their own pages. */
const guides = [
  'getting-started/client',
  'getting-started/concepts',
  'getting-started/lima-and-wsl2',
  'getting-started/requirements',
  'getting-started/tutorial',
  'getting-started/tutorial-deploy',
  'catalog/examples',
  'workloads/argo-workflows',
  'workloads/registry',
  'workloads/tilt',
  'scheduling/mixed-workloads',
  'operations/data-safety',
  'operations/production-checklist',
  'operations/upgrade-notes',
  'security/hardening',
  'security/threat-model',
  'extending/controller-tutorial',
  'extending/mesos-api',
].map((name) => `docs/${name}.md`);

const row = /^\| \[.+\]\(\.\.\/(\S+)\) \| (stable|beta|alpha) \| `(\S+)` \| (?:`(\S+)`|none) \|$/gm;
const features = [...textOf('docs/reference/maturity.md').matchAll(row)].map(
  ([, page, maturity, mainPath, failures]) => ({ page: `docs/${page}`, maturity, mainPath, failures }),
);
const testFile = (name: string | undefined) =>
  testFiles.find(
    ({ path, suites }) => path === `test/${name}.test.ts` || suites.includes(`test/${name}.suite.ts`),
  );

it('every page about a feature states the maturity that the reference gives it', () => {
  const pages = documents.filter((page) =>
    /^docs\/(?!contributing|design|examples|reference)[^/]+\//.test(page),
  );
  const markOf = (page: string) => /^# .+\n\n\[Maturity\]\(\S+\): (\w+)$/m.exec(textOf(page))?.[1];
  expect(
    Object.fromEntries(pages.filter((page) => !guides.includes(page)).map((page) => [page, markOf(page)])),
  ).toStrictEqual(Object.fromEntries(features.map(({ page, maturity }) => [page, maturity])));
});

it('CI runs the main path of every feature but the largest templates, and the named tests of failures exist', () => {
  expect(
    features
      .filter(({ mainPath }) => testFile(mainPath)?.defaultTier !== 'ci')
      .map(({ mainPath }) => testFile(mainPath)?.path),
  ).toEqual(
    ['mariadb', 'notebook', 'flink', 'object-store', 'ci'].map((name) => `test/e2e/catalog/${name}.test.ts`),
  );
  expect(features.filter(({ failures }) => failures && !testFile(failures))).toEqual([]);
});

it('a stable feature has an end-to-end test, and a test of its failures outside the release tier', () => {
  const unproven = features.filter(
    ({ maturity, mainPath, failures }) =>
      maturity === 'stable' &&
      !(mainPath?.startsWith('e2e/') && failures && testFile(failures)?.defaultTier !== 'release'),
  );
  expect(unproven).toEqual([]);
});
