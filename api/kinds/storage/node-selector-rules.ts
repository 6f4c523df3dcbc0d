/** Validates the node selector of a PersistentVolume or of a device, which says from which nodes it is accessible. */

import type { Rule } from '../field-rules.ts';
import type { NodeSelectorTerm } from '../tasks/task-affinity.ts';
import { among, dnsSubdomain, labelValue, qualifiedName, setOperators } from '../value-rules.ts';

function valuesProblem({ operator, values = [] }: { operator: string; values?: string[] }): string | false {
  if (operator.endsWith('In')) return values.length === 0 && `Required value: for the operator ${operator}`;
  if (operator.includes('Exist'))
    return values.length > 0 && `Forbidden: the operator ${operator} takes no values`;
  return values.length !== 1 && `Required value: the operator ${operator} takes exactly one value`;
}

export const nodeSelectorRules: Rule<{ nodeSelectorTerms: NodeSelectorTerm[] }> = {
  'nodeSelectorTerms[]!': {
    'matchExpressions[]': [
      { key: qualifiedName, operator: among(...setOperators, 'Gt', 'Lt'), 'values[]': labelValue },
      (requirement: { operator: string }) => ({ values: valuesProblem(requirement) }),
    ],
    'matchFields[]': {
      key: among('metadata.name'),
      operator: among('In', 'NotIn'),
      'values!': (names: string[]) => names.length !== 1 && 'Required value: must have exactly one value',
      'values[]': dnsSubdomain,
    },
  },
};
