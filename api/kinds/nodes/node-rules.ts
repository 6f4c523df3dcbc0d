/** The defaults and validation of a Node. */
import { type Cause, causeIf } from '../../meta/api-error.ts';
import type { ResourceList } from '../../meta/quantity.ts';
import { changedFields, rules } from '../field-rules.ts';
import { resourceAmountRules, roundUpToMilli } from '../resource-rules.ts';
import { atLeast, cidr, labelValue, onePerFamily, qualifiedName, unique } from '../value-rules.ts';

interface NodeFacts {
  spec: {
    podCIDR?: string;
    podCIDRs?: string[];
    providerID?: string;
    configSource?: object;
    taints?: { key: string; value?: string }[];
  };
  status: {
    capacity?: ResourceList;
    allocatable?: ResourceList;
    config?: object;
    addresses?: object[];
    nodeInfo?: { swap?: { capacity?: number } };
  };
}

export function defaultNode(node: NodeFacts, old?: NodeFacts): void {
  const { spec } = node;
  if (!old) defaultNodeStatus(node);
  // Older clients know only `podCIDR`, so it decides if the two fields disagree.
  if (spec.podCIDR && spec.podCIDR !== spec.podCIDRs?.[0]) spec.podCIDRs = [spec.podCIDR];
  else if (spec.podCIDRs?.[0]) spec.podCIDR = spec.podCIDRs[0];
  delete spec.configSource;
}

export function defaultNodeStatus({ status }: NodeFacts): void {
  delete status.config;
  roundUpToMilli(status.capacity);
  roundUpToMilli(status.allocatable);
  if (status.capacity) status.allocatable ??= { ...status.capacity };
}

const specCauses = rules<NodeFacts['spec']>({
  taints: [unique('key', 'effect'), { '[]': { key: qualifiedName, value: labelValue } }],
  podCIDRs: [{ '[]': cidr }, onePerFamily],
});

const swapCauses = rules<NodeFacts>({ status: { nodeInfo: { swap: { capacity: atLeast(1) } } } });

export function validateNode(node: NodeFacts, old?: NodeFacts): Cause[] {
  const { podCIDR, podCIDRs = podCIDR ? [podCIDR] : [], providerID } = old?.spec ?? {};
  const [hasNewRanges, hasNewProvider] = [
    podCIDRs.length > 0 && podCIDRs.join() !== node.spec.podCIDRs?.join(),
    providerID !== undefined && providerID !== node.spec.providerID,
  ];
  const fixed = 'may not change once set';
  return [
    ...specCauses(node.spec, 'spec'),
    ...(old ? [] : [...nodeStatusCauses(node), ...swapCauses(node)]),
    ...causeIf('spec.podCIDRs', hasNewRanges && fixed, 'FieldValueForbidden'),
    ...causeIf('spec.providerID', hasNewProvider && fixed, 'FieldValueForbidden'),
    ...changedFields(node, old, ['spec.externalID']),
  ];
}

export const nodeStatusCauses = rules<NodeFacts>({
  status: {
    capacity: resourceAmountRules,
    allocatable: resourceAmountRules,
    addresses: unique('type', 'address'),
  },
});
