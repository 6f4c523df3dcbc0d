/** Kubernetes' rules for the fields of a pod spec that choose its node. */
import type { LabelSelector } from '../../../meta/label-selector.ts';
import { anyValue, type Rule } from '../../field-rules.ts';
import { type AffinityTerm, affinityTermRules, type NodeSelectorTerm } from '../../tasks/task-affinity.ts';
import type { Toleration } from '../../tasks/task-spec.ts';
import { minDomainsRule } from '../../tasks/topology-spread.ts';
import {
  dnsLabel,
  dnsSubdomain,
  labelSelector,
  labels,
  labelValue,
  qualifiedName,
  unique,
} from '../../value-rules.ts';
import type { PodFields } from '../pod-types.ts';

interface Requirement {
  operator: string;
  values?: string[];
}

function valueCountError({ operator, values: { length } = [] }: Requirement): string | false {
  if (operator.endsWith('In')) return length === 0 && 'Required value: the operator needs values';
  if (operator.includes('Exist')) return length > 0 && `Forbidden: the operator ${operator} takes no values`;
  return length !== 1 && `Required value: the operator ${operator} needs exactly one value`;
}

const nodeTerm = (value: Rule): Rule<NodeSelectorTerm> => ({
  'matchExpressions[]': [
    { key: qualifiedName, 'values[]': value },
    (requirement: Requirement) => ({ values: valueCountError(requirement) }),
  ],
  'matchFields[]': {
    values: (values: string[]) => values.length !== 1 && 'Required value: must have exactly one value',
    'values[]': dnsSubdomain,
  },
});

/**
 * The API server adds an expression for each of a new Pod's label keys to the selector. A key may therefore appear
 * in the selector once, but not twice.
 */
function labelKeysRule(term: Pick<AffinityTerm, 'labelSelector' | 'matchLabelKeys' | 'mismatchLabelKeys'>) {
  const { labelSelector: selector, matchLabelKeys = [], mismatchLabelKeys = [] } = term;
  const isRepeated = (key: string, { matchLabels = {}, matchExpressions = [] }: LabelSelector): boolean =>
    matchExpressions.filter((one) => one.key === key).length + Number(Object.hasOwn(matchLabels, key)) > 1;
  const needsSelector = (keys: string[]) =>
    keys.length > 0 && !selector && 'Forbidden: may not be set without labelSelector';
  const repeated = matchLabelKeys.find(
    (key) => mismatchLabelKeys.includes(key) || isRepeated(key, selector ?? {}),
  );
  return {
    matchLabelKeys: needsSelector(matchLabelKeys),
    mismatchLabelKeys: needsSelector(mismatchLabelKeys),
    '':
      repeated !== undefined &&
      `the key ${JSON.stringify(repeated)} of matchLabelKeys is also in labelSelector or mismatchLabelKeys`,
  };
}

const podSelection: Rule<AffinityTerm> = [
  { labelSelector, 'matchLabelKeys[]': qualifiedName, 'mismatchLabelKeys[]': qualifiedName },
  labelKeysRule,
];

const podTerm: Rule<AffinityTerm> = [
  podSelection,
  { topologyKey: qualifiedName, namespaceSelector: labelSelector, 'namespaces[]': dnsLabel },
];

function tolerationRule({ key, operator, value = '', effect, tolerationSeconds }: Toleration) {
  return {
    key: key && qualifiedName(key),
    operator:
      operator === 'Exists'
        ? value !== '' && 'value must be empty when `operator` is Exists'
        : key
          ? labelValue(value)?.replace(/^/, 'value ')
          : 'must be Exists when key is not set',
    effect:
      tolerationSeconds !== undefined &&
      effect !== 'NoExecute' &&
      'must be NoExecute when `tolerationSeconds` is set',
  };
}

export const schedulingRules: Rule<PodFields> = {
  nodeName: dnsSubdomain,
  nodeSelector: labels,
  priorityClassName: dnsSubdomain,
  runtimeClassName: dnsSubdomain,
  affinity: {
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: { 'nodeSelectorTerms[]': nodeTerm(labelValue) },
      'preferredDuringSchedulingIgnoredDuringExecution[]': { preference: nodeTerm(anyValue) },
    },
    podAffinity: affinityTermRules(podTerm),
    podAntiAffinity: affinityTermRules(podTerm),
  },
  'tolerations[]': tolerationRule,
  schedulingGates: unique('name'),
  'schedulingGates[]': { name: qualifiedName },
  topologySpreadConstraints: unique('topologyKey', 'whenUnsatisfiable'),
  'topologySpreadConstraints[]': [podSelection, minDomainsRule],
};
