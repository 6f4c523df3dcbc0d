import { expect, test } from 'vitest';
import { submitterAnnotation } from '../../api/kinds/tasks/attribution.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { State, Step } from '../../bench/kit/charts/chart-state.ts';
import { compareRuns, randomFields } from '../../bench/kit/charts/compare-runs.ts';

const object = (kind: string, fields: object = {}, metadata: object = {}): AnyObject => ({
  apiVersion: 'v1',
  kind,
  metadata: { name: 'one', ...metadata },
  ...fields,
});
const state = (step: Step, ...objects: AnyObject[]): State => ({ step, timeMs: 0, objects, hooks: [] });
const secret = (password: string): AnyObject => object('Secret', { data: { password } });

test('a random value may differ between the clusters, but must change in the same steps', () => {
  const random = randomFields([secret('x')], [secret('y')]);
  const run = (first: string, second: string): State[] => [
    state('install', secret(first)),
    state('upgrade', secret(second)),
  ];
  expect(compareRuns(run('a', 'a'), run('b', 'b'), random).differences).toEqual([]);
  expect(compareRuns(run('a', 'a'), run('b', 'c'), random).differences).toEqual([
    expect.stringContaining('upgrade: Secret/one data.password'),
  ]);
  expect(compareRuns(run('a', 'a'), run('b', 'b'), new Map()).differences).toHaveLength(2);
});

test('the order of hooks and the status of each revision count', () => {
  const run = (status: string, ...hooks: string[]): State[] => [
    {
      ...state(
        'install',
        object('Secret', { type: 'helm.sh/release.v1' }, { labels: { version: '1', status } }),
      ),
      hooks,
    },
  ];
  expect(compareRuns(run('deployed', 'a', 'b'), run('failed', 'b', 'a'), new Map()).differences).toEqual([
    'install: revisions: Helm has 1 deployed; Gantry has 1 failed',
    'install: hooks: Helm has a, b; Gantry has b, a',
  ]);
});

test('a guard explains only the difference that it names', () => {
  const kept = (step: Step, kind: string) =>
    compareRuns([state(step)], [state(step, object(kind))], new Map());
  expect(kept('uninstall', 'PersistentVolumeClaim')).toEqual({
    differences: [],
    guards: new Set(['claims, namespaces and definitions are never deleted']),
  });
  expect(kept('uninstall', 'ConfigMap').differences).toHaveLength(1);
  expect(kept('install', 'PersistentVolumeClaim').differences).toHaveLength(1);
});

test('the user who submitted a workload may differ, but no annotation of the chart', () => {
  const differences = (annotation: string): string[] => {
    const run = (value: string) => [
      state('install', object('Job', {}, { annotations: { [annotation]: value } })),
    ];
    return compareRuns(run('admin'), run('deployer'), new Map()).differences;
  };
  expect(differences(submitterAnnotation)).toEqual([]);
  expect(differences('example.com/owner')).toHaveLength(1);
});
