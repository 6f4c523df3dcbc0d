import { expect, it } from 'vitest';
import { withNodeExclusion, withoutNodeExclusion } from '../../../../api/kinds/disruptions/node-exclusion.ts';
import { matchesNodeTerms } from '../../../../api/kinds/nodes/node-match.ts';

type Spec = Parameters<typeof withNodeExclusion>[1];

const required = (nodeSelectorTerms: object[]): Spec =>
  ({
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
  }) as Spec;
const inZone = (zone: string): object => ({ key: 'zone', operator: 'In', values: [zone] });

const specs: [string, Spec][] = [
  ['no affinity', {}],
  ['an affinity without node terms', { affinity: { podAntiAffinity: {} } } as Spec],
  [
    'a required node affinity',
    required([{ matchExpressions: [inZone('a')] }, { matchExpressions: [inZone('b')] }]),
  ],
  [
    'nodes that its owner excluded',
    required([{ matchFields: [{ key: 'metadata.name', operator: 'NotIn', values: ['n1'] }] }]),
  ],
];

it.each(specs)('excludes a node for a task with %s, and can undo the exclusion', (_what, spec) => {
  const detour = withNodeExclusion('n2', spec);
  const terms = detour.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  expect(matchesNodeTerms(terms?.nodeSelectorTerms ?? [], 'n2', { zone: 'a' })).toBe(false);
  expect(matchesNodeTerms(terms?.nodeSelectorTerms ?? [], 'n3', { zone: 'a' })).toBe(true);
  expect(withoutNodeExclusion('n2', detour)).toEqual(spec);
  expect(withoutNodeExclusion(undefined, spec)).toBe(spec);
});

it('excluding a node does not make an unschedulable task schedulable', () => {
  const { affinity } = withNodeExclusion('n2', required([{}]));
  const terms = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  expect(matchesNodeTerms(terms?.nodeSelectorTerms ?? [], 'n3', {})).toBe(false);
});
