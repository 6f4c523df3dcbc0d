/** Checks the traits of every kind against its schema, so that a wrong trait cannot hide a template from admission. */
import { expect, it } from 'vitest';
import { traitsOf } from '../../../api/kinds/names.ts';
import { builtinKinds } from '../../../api/kinds/registry.ts';
import { basic } from '../../../api/kinds/traits.ts';
import { taskSelectorOf } from '../../../api/kinds/workloads/task-selector.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';

interface Schema {
  properties?: Record<string, Schema>;
  items?: Schema;
}

/** Returns the paths of all task or pod specs in a schema. */
function taskSpecPaths({ properties = {}, items }: Schema, path: string): string[] {
  if ('containers' in properties && 'volumes' in properties) return [path];
  if (items) return taskSpecPaths(items, `${path}[]`);
  return Object.entries(properties).flatMap(([name, field]) => taskSpecPaths(field, `${path}.${name}`));
}

const pathsByType = {
  Task: [''],
  Job: ['.template.spec'],
  Kubernetes: ['.template.spec'],
  Workflow: ['.steps[].job.template.spec'],
};

it.each(builtinKinds.map((kind) => [`${kind.group}/${kind.version} ${kind.kind}`, kind] as const))(
  'the traits of %s agree with its schema',
  (_name, kind) => {
    const { template, workload, schedule } = traitsOf(kind);
    const found = taskSpecPaths((kind.schema as Schema).properties?.['spec'] ?? {}, 'spec');
    if (!template) return expect([found, workload, schedule]).toEqual([[], undefined, undefined]);
    expect(found).toEqual(
      expect.arrayContaining(pathsByType[template.type].map((rest) => template.path + rest)),
    );
    expect(found.filter((path) => !path.startsWith(template.path))).toEqual([]);
  },
);

it('a custom kind does not get the traits of a built-in kind with the same name', () => {
  expect(traitsOf({ apiVersion: 'example.com/v1', kind: 'Deployment' })).toBe(basic);
  expect(traitsOf({ apiVersion: 'example.com/v1', kind: 'Deployment', group: 'apps' })).toBe(basic);
});

it.each([
  [{ selector: { matchLabels: { app: 'web' } } }, 'app=web'],
  [{ selector: { app: 'web' } }, 'app=web'],
  [{}, 'gantry.dev/job=shop'],
])('the tasks of a workload with the spec %j are selected by %s', (spec, selector) => {
  expect(taskSelectorOf({ metadata: { name: 'shop' }, spec } as unknown as AnyObject)).toBe(selector);
});

it('exactly the kinds with notifications in their status have the trait for alerts', () => {
  for (const kind of builtinKinds) {
    const status = (kind.schema as Schema).properties?.['status'];
    expect(traitsOf(kind).alerts, kind.kind).toBe('notifications' in (status?.properties ?? {}));
  }
});
