/** The incrementally updated selector cache returns the same objects as a full scan. */

import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { taskKind } from '../../../../api/kinds/tasks/task.ts';
import { CachedObject } from '../../../../api/server/objects/cached-object.ts';
import { KindCache } from '../../../../api/server/watch/kind-cache.ts';
import { parseSelection, type Selection, selects } from '../../../../api/server/watch/selection.ts';
import { selected } from '../../../../api/server/watch/selector-cache.ts';
import { warmUp } from '../../../../api/server/watch/selector-warmup.ts';

function task(key: string, app: string, phase = 'Running'): CachedObject {
  const object = {
    metadata: { labels: { app, 'gantry.dev/job': app } },
    spec: { nodeName: app },
    status: { phase },
  };
  return new CachedObject(key, 1, Buffer.from(JSON.stringify(object)));
}

const selection = (query: string, namespace?: string): Selection =>
  parseSelection(taskKind as never, namespace, new URLSearchParams(query));

const selections = [
  selection('labelSelector=app=web'),
  selection('fieldSelector=spec.nodeName=web'),
  selection('fieldSelector=spec.nodeName=db,status.phase=Pending', 'a'),
  selection('fieldSelector=metadata.name=3'),
  selection('fieldSelector=metadata.name=3&labelSelector=app=web', 'a'),
  selection('labelSelector=app=web', 'a'),
  selection('labelSelector=app!=web&fieldSelector=status.phase=Pending'),
  selection('labelSelector=gantry.dev/job=web', 'a'),
  selection('labelSelector=gantry.dev/job=db&fieldSelector=status.phase=Pending'),
];
const key = fc.tuple(fc.constantFrom('a', 'a-b'), fc.nat(12)).map((parts) => parts.join('/'));
const object = fc
  .tuple(key, fc.constantFrom('web', 'db'), fc.constantFrom('Pending', 'Running'))
  .map((parts) => task(...parts));
const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ put: object }) },
  fc.record({ remove: key }),
  fc.record({ reset: fc.uniqueArray(object, { selector: (one) => one.key }) }),
  {
    weight: 4,
    arbitrary: fc.record({ ask: fc.constantFrom(...selections), most: fc.constantFrom(1, 100, 100) }),
  },
);

test('a cached selection equals a full scan after any changes and partial reads', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
      const cache = new KindCache(0);
      for (const one of steps) {
        if ('put' in one) cache.put(one.put);
        else if ('remove' in one) cache.remove(one.remove, 1);
        else if ('reset' in one) cache.reset(one.reset, 1);
        else {
          const found: CachedObject[] = [];
          for (const each of selected(cache, one.ask)) if (found.push(each) === one.most) break;
          const all = [...cache.list()].filter((each) => selects(one.ask, each));
          expect(found.length).toBe(Math.min(all.length, one.most));
          expect(found.every((each, at) => each === all[at])).toBe(true);
        }
      }
    }),
    { seed: 17, numRuns: 200 },
  );
});

test('a repeated query does not evaluate unchanged objects again', () => {
  const cache = new KindCache(0);
  let looks = 0;
  class Counted extends CachedObject {
    override labels(): Record<string, string> {
      looks++;
      return { app: 'db' };
    }
  }
  for (let index = 0; index < 500; index++) cache.put(new Counted(`a/${index}`, 1, Buffer.alloc(0)));
  const ask = (): string[] => [...selected(cache, selections[0]!)].map((one) => one.key);
  expect([ask(), looks]).toEqual([[], 500]);
  cache.put(task('a/new', 'web'));
  expect([ask(), looks]).toEqual([['a/new'], 500]);
});

test("the first list of a job's tasks does not evaluate the tasks of other jobs again", () => {
  const cache = new KindCache(0);
  const others = Array.from({ length: 50 }, (_, index) => task(`a/${index}`, `job-${index}`));
  for (const other of others) cache.put(other);
  const ask = (job: string): string[] =>
    [...selected(cache, selection(`labelSelector=gantry.dev/job=${job}`, 'a'))].map((one) => one.key);
  expect(ask('job-7')).toEqual(['a/7']);
  const looks = others.map((other) => vi.spyOn(other, 'labels'));
  cache.put(task('a/new', 'web'));
  expect(ask('web')).toEqual(['a/new']);
  expect(looks.flatMap(({ mock }) => mock.calls)).toEqual([]);
});

test("the list of a job's tasks does not read those of its namesakes in other namespaces", () => {
  const cache = new KindCache(0);
  for (const namespace of ['a', 'b', 'c']) cache.put(task(`${namespace}/0`, 'web'));
  const ask = () => [...selected(cache, selection('labelSelector=gantry.dev/job=web', 'b'))];
  ask();
  const get = vi.spyOn(cache, 'get');
  expect(ask()).toHaveLength(1);
  expect(get.mock.calls).toEqual([['b/0']]);
});

test('a selection that is too large to cache is still complete', () => {
  const cache = new KindCache(0);
  for (let index = 0; index < 1200; index++) cache.put(task(`a/${index}`, 'web'));
  for (const _time of [1, 2]) expect([...selected(cache, selections[0]!)]).toHaveLength(1200);
});

test("after a warm-up, the list of a node's tasks parses nothing, and the next node's scans nothing", async () => {
  const cache = new KindCache(0);
  for (let index = 0; index < 2100; index++) cache.put(task(`a/${index}`, `n${index % 700}`));
  const onNode = (node: string): Selection => selection(`fieldSelector=spec.nodeName=${node}`);
  await warmUp(cache, onNode('n1'));
  const parse = vi.spyOn(cache.get('a/5')!, 'parse');
  expect([...selected(cache, onNode('n1'))]).toHaveLength(3);
  const field = vi.spyOn(cache.get('a/5')!, 'field');
  expect([...selected(cache, onNode('n2'))]).toHaveLength(3);
  expect([parse.mock.calls, field.mock.calls]).toEqual([[], []]);
});
