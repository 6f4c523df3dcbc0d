import { expect, test } from 'vitest';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { ObjectCache } from '../../../client/object-cache.ts';
import {
  labelIndex,
  labelKeysOf,
  possiblySelected,
  possiblySelecting,
  selectorIndex,
  selectorKeysOf,
} from '../../../controllers/toolkit/label-index.ts';

function object(name: string, labels: Record<string, string>, namespace = 'default'): KubeObject {
  return { apiVersion: 'v1', kind: 'Pod', metadata: { namespace, name, labels } };
}

const namesOf = (objects: KubeObject[]): string[] => objects.map(({ metadata }) => metadata.name).sort();

test('a selector looks only at the objects of its namespace that have its rarest label', () => {
  const cache = new ObjectCache<KubeObject>();
  cache.addIndex(labelIndex, labelKeysOf);
  for (const app of ['a', 'b', 'c']) cache.set(object(app, { tier: 'web', app }));
  cache.set(object('foreign', { tier: 'web', app: 'a' }, 'other'));
  expect(namesOf(possiblySelected(cache, 'default', { tier: 'web', app: 'a' }))).toEqual(['a']);
  expect(namesOf(possiblySelected(cache, 'default', {}))).toEqual(['a', 'b', 'c']);
  cache.set(object('b', { tier: 'web', app: 'a' }));
  expect(namesOf(possiblySelected(cache, 'default', { app: 'a' }))).toEqual(['a', 'b']);
  expect(possiblySelected(cache, 'default', { app: 'b' })).toEqual([]);
});

test('an object finds the selectors that require one of its labels, or none', () => {
  const cache = new ObjectCache<KubeObject>();
  cache.addIndex(selectorIndex, (each) => selectorKeysOf(each, each.metadata.labels));
  for (const app of ['a', 'b']) cache.set(object(app, { app, tier: 'web' }));
  cache.set(object('all', {}));
  cache.set(object('foreign', {}, 'other'));
  expect(namesOf(possiblySelecting(cache, object('pod', { tier: 'web', app: 'a' })))).toEqual(['a', 'all']);
});
