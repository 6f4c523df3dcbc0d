import { expect, it } from 'vitest';
import type { CustomResourceDefinition } from '../../../../api/kinds/custom/custom-resource-definition.ts';
import { DefinitionNames } from '../../../../api/server/reconcilers/definition-names.ts';

it('a change of a CRD affects only the CRDs that compete for its names', () => {
  const index = new DefinitionNames();
  const add = (kind: string, shortNames: string[], group = 'example.com'): void =>
    index.set(kind, {
      spec: { group, names: { kind, plural: `${kind}s`, shortNames } },
    } as CustomResourceDefinition);
  add('A', ['x']);
  add('B', ['x', 'c']);
  add('C', []);
  add('Unrelated', ['y']);
  add('Elsewhere', ['x'], 'example.org');
  expect([...index.withCompetitors(['A'])]).toEqual(['A', 'B', 'C']);
  index.set('B', undefined);
  expect([...index.withCompetitors(['A'])]).toEqual(['A']);
});
