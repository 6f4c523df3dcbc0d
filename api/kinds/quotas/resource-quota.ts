/**
 * ResourceQuota (core/v1): limits the total resource usage of a namespace. Every write that increases usage
 * is checked against it (api/server/writes/quota-guard.ts), and the API servers report usage in its status.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import type { ResourceList } from '../../meta/quantity.ts';
import { unsupported } from '../causes.ts';
import { ageColumn, type Column, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { kindShape } from '../protobuf/message-schema.ts';

export interface QuotaScope {
  scopeName: string;
  operator: 'In' | 'NotIn' | 'Exists' | 'DoesNotExist';
  values?: string[];
}

export interface ResourceQuota extends KubeObject {
  spec?: { hard?: ResourceList; scopes?: string[]; scopeSelector?: { matchExpressions?: QuotaScope[] } };
  status: { hard?: ResourceList; used?: ResourceList };
}

const description = 'A ResourceQuota limits the total resource usage of a namespace.';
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
    usedColumn(
      'Request',
      'The current usage and the quota of each resource, such as requests.cpu or pods. The Limit column shows both values for the limits.* resources.',
      (name) => !name.startsWith('limits.'),
    ),
    usedColumn(
      'Limit',
      'The current usage and the quota of each limits.* resource, such as limits.cpu or limits.memory.',
      (name) => name.startsWith('limits.'),
    ),
    ageColumn,
  ],
  strategy: {
    validate: ({ spec }) =>
      (spec?.scopes ?? []).flatMap((scope, index) =>
        scopeNames.includes(scope) ? [] : [unsupported(`spec.scopes[${index}]`, scope, scopeNames)],
      ),
  },
});

/** Builds a column that shows usage against the quota, such as `cpu: 1/2, pods: 3/10`. */
function usedColumn(name: string, about: string, isShown: (name: string) => boolean): Column<ResourceQuota> {
  const cell = ({ status: { hard = {}, used = {} } }: ResourceQuota): string =>
    Object.keys(hard)
      .filter(isShown)
      .sort()
      .map((resource) => `${resource}: ${used[resource] ?? '0'}/${hard[resource]}`)
      .join(', ');
  return textColumn(name, about, cell);
}
