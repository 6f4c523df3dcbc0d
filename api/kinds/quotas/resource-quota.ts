/**
 * ResourceQuota (core/v1): how much of what there may be in a namespace. Kept by every write that adds to it
 * (api/server/writes/quota-guard.ts); the API servers say in the status what is used.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import type { ResourceList } from '../../meta/quantity.ts';
import { unsupported } from '../causes.ts';
import { ageColumn, type Column, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { kindShape } from '../protobuf/message-shape.ts';

export interface QuotaScope {
  scopeName: string;
  operator: 'In' | 'NotIn' | 'Exists' | 'DoesNotExist';
  values?: string[];
}

export interface ResourceQuota extends KubeObject {
  spec?: { hard?: ResourceList; scopes?: string[]; scopeSelector?: { matchExpressions?: QuotaScope[] } };
  status: { hard?: ResourceList; used?: ResourceList };
}

const description = 'How much of what there may be in a namespace.';
const scopeNames = [
  'BestEffort',
  'CrossNamespacePodAffinity',
  'NotBestEffort',
  'NotTerminating',
  'PriorityClass',
  'Terminating',
  'VolumeAttributesClass',
];

export const resourceQuotaKind = defineKind<ResourceQuota>({
  ...names.ResourceQuota,
  description,
  schema: kindShape(names.ResourceQuota, description),
  statusSubresource: true,
  columns: [
    nameColumn,
    usedColumn('Request', 'What is used of all but limits.', (name) => !name.startsWith('limits.')),
    usedColumn('Limit', 'What is used of limits.', (name) => name.startsWith('limits.')),
    ageColumn,
  ],
  strategy: {
    validate: ({ spec }) =>
      (spec?.scopes ?? []).flatMap((scope, index) =>
        scopeNames.includes(scope) ? [] : [unsupported(`spec.scopes[${index}]`, scope, scopeNames)],
      ),
  },
});

/** `cpu: 1/2, pods: 3/10` */
function usedColumn(name: string, about: string, isShown: (name: string) => boolean): Column<ResourceQuota> {
  const cell = ({ status: { hard = {}, used = {} } }: ResourceQuota): string =>
    Object.keys(hard)
      .filter(isShown)
      .sort()
      .map((resource) => `${resource}: ${used[resource] ?? '0'}/${hard[resource]}`)
      .join(', ');
  return { name, type: 'string', description: about, cell };
}
