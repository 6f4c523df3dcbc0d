/** Checks that the generated pages in docs/reference are current and complete. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { names } from '../../api/kinds/names.ts';
import { internalPrograms, programs } from '../../docs/generator/components-page.ts';
import { describedKeys } from '../../docs/generator/keys-page.ts';
import { withCurrentLimits } from '../../docs/generator/limits-page.ts';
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
      .filter(([file]) => file !== 'ports.md' && file !== 'limits.md')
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

describe('a figure of limits.md', () => {
  it.each([
    ['7 KiB', '1.5 MiB', 'api/store/store.ts#maxValueBytes'],
    ['7 days', '10 s', 'api/server/http/listener.ts#defaultClientTimeouts.headersMs'],
    ['7', '100,000', 'Job#spec.replicas'],
    ['7 MiB', '4 GiB', 'cluster/etcd/store-member.ts#~quota-backend-bytes'],
    ['7', '61', 'api/kinds/workflows/workflow-state.ts#maxWorkflowNameLength'],
    ['7777', '30000', 'api/kinds/services/node-ports.ts#firstNodePort'],
    ['7%', '80%', 'cluster/doctor/limits.ts#nearlyFull'],
    ['`7`', '`10.96.0.0/16`', 'api/server/reconcilers/kubernetes-service-names.ts#defaultServiceCidr'],
    ['7 s', '7 days', 'agent#keep-logs'],
    ['7 GiB', '16 MiB', 'apiserver#audit-log-maxsize,MiB'],
  ])('changes from %s to %s, the value of %s', (stale, current, source) => {
    expect(withCurrentLimits(`| ${stale}<!--${source}--> |`)).toBe(`| ${current}<!--${source}--> |`);
  });

  it.each([
    '7<!--api/gone.ts#maxValueBytes-->',
    '7<!--api/store/store.ts#gone-->',
    '7<!--api/store/store.ts#~goneWord-->',
    '7<!--Job#spec.gone-->',
    '7<!--agent#gone-->',
    '7 tasks<!--Job#spec.replicas-->',
  ])('is refused if its source or unit is unknown: %s', (figure) => {
    expect(() => withCurrentLimits(figure)).toThrow(figure);
  });
});

describe('the keys in the domain gantry.dev', () => {
  const described = sourceFiles.flatMap((file) => describedKeys(textOf(file)));

  it('each have a comment such as "Label on Task, set by the job controller. The name of its job."', () => {
    const resources = Object.values(names).flatMap(({ kind, plural }) => [kind, plural]);
    const known = new Set([
      ...described.map(({ key }) => key),
      ...['', 'v1', ...resources].map((name) => `gantry.dev/${name}`),
    ]);
    const undescribed = sourceFiles.flatMap((file) =>
      [
        ...textOf(file)
          .replace(/^\s*(\/\/|\/?\*).*$/gm, '')
          .matchAll(/\b(\w+\.)*gantry\.dev\/[\w-]*/g),
      ]
        .filter(([key]) => !known.has(key) && !known.has(`${key}=`))
        .map(([key]) => `${file}: ${key}`),
    );
    expect(described.length).toBeGreaterThan(150);
    expect(undescribed).toEqual([]);
  });

  it('have such a comment even if a label and an annotation share their name', () => {
    const constants = /const \w+(?:Label|Annotation|Finalizer) = '([\w.]*gantry\.dev\/[^']*)'/g;
    const undescribed = sourceFiles.filter((file) => {
      const text = textOf(file);
      return [...text.matchAll(constants)].length > describedKeys(text).filter(({ type }) => type).length;
    });
    expect(undescribed).toEqual([]);
  });

  it('are each described once', () => {
    const entries = described.flatMap(({ key, type, on }) => (type ? `${type} ${key} on ${on}` : []));
    expect(entries.filter((entry, at) => entries.indexOf(entry) !== at)).toEqual([]);
  });

  it('are described by the first paragraph of their comment, if it says where and by whom they are set', () => {
    const source = `/** The file's comment. */

const signer = 'gantry.dev/a';
/** The name of the job. */
const vagueLabel = 'gantry.dev/b';
/**
 * Label on Task, set by the job
 * controller. The name of the job.
 *
 * A note for maintainers.
 */
export const jobLabel = 'sub.gantry.dev/c';`;
    expect(describedKeys(source)).toEqual([
      {
        key: 'sub.gantry.dev/c',
        type: 'Label',
        on: 'Task',
        setBy: 'the job controller',
        meaning: 'The name of the job.',
      },
    ]);
  });
});

it('escapes text that would break a table or be read as HTML', () => {
  expect(table(['A'], [[escaped('<name> | * `<a|b>`')]])).toBe(
    '| A |\n| --- |\n| \\<name> \\| \\* `<a\\|b>` |',
  );
});
