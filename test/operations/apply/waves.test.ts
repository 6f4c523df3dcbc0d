import { expect, test } from 'vitest';
import { wavesOf } from '../../../operations/apply/waves.ts';

function waves(text: string): string {
  const items = text.split(' ');
  const placeOf = (item: string) => {
    const [kind = '', name = ''] = item.split('/');
    const namespaced = kind !== 'Namespace' && kind !== 'Queue';
    return { resource: { group: '', kind, namespaced }, key: { name } };
  };
  return wavesOf(items, placeOf)
    .map((wave) => wave.join(' '))
    .join(' | ');
}

test.each([
  ['objects that do not depend on each other go together', 'Service/a Job/a ConfigMap/b Secret/a'],
  [
    'configuration is applied before the objects that follow it',
    'ConfigMap/a Secret/a | Job/a Secret/b | Job/b',
  ],
  ['namespaces are applied before the objects in them', 'Namespace/a Namespace/b | Service/a Job/a'],
  [
    'objects that admission depends on are applied before their dependents',
    'ConfigMap/a | ServiceAccount/a | Role/a | RoleBinding/a Job/a | Queue/a | Job/b',
  ],
  [
    'limits and quotas are applied before the pods that they cover',
    'LimitRange/a | Pod/a | ResourceQuota/a | Pod/b',
  ],
  ['a template is applied before the workflows that copy it', 'WorkflowTemplate/a | Workflow/a'],
  ['the same object twice is written twice, in order', 'ConfigMap/a ConfigMap/b | ConfigMap/a'],
])('%s', (_fact, expected) => {
  expect(waves(expected.replaceAll(' | ', ' '))).toBe(expected);
});
