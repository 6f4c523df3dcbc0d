/**
 * ResourceQuota (core/v1): limits the total resource usage of a namespace. Every write that increases usage
 * is checked against it (api/server/writes/quota-guard.ts), and the API servers report usage in its status.
 */

import { causeIf } from '../../meta/api-error.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import type { ResourceList } from '../../meta/quantity.ts';
import { ageColumn, type Column, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { rules } from '../field-rules.ts';
import { names } from '../names.ts';
import { kindShape } from '../protobuf/message-schema.ts';
import { quotaResourceName, resourceAmountRules, roundUpToMilli } from '../resource-rules.ts';
import { among, keys } from '../value-rules.ts';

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
  schema: kindShape(names.ResourceQuota, description),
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
    applyDefaults: ({ spec }) => roundUpToMilli(spec?.hard),
    validate: (quota, old) => [
      ...specCauses(quota.spec ?? {}, 'spec'),
      ...causeIf('spec.scopes', old && scopesOf(quota) !== scopesOf(old) && 'field is immutable'),
    ],
  },
});

const scopesOf = ({ spec }: ResourceQuota): string => [...new Set(spec?.scopes)].sort().join();

const computeNames = /^(?:(?:requests|limits)\.)?(?:cpu|memory|pids)$/;
const storageNames = /^(?:persistentvolumeclaims|requests\.storage)$/;

/** Returns whether a scope can select what uses a resource. Any scope may have a resource with a domain. */
function isTracked(scope: string, resource: string): boolean {
  if (resource.includes('/')) return true;
  if (scope === 'VolumeAttributesClass') return storageNames.test(resource);
  return resource === 'pods' || (scope !== 'BestEffort' && computeNames.test(resource));
}

function scopesProblem(scopes: readonly string[], hard: ResourceList): string | false {
  for (const scope of scopes) {
    if (scopes.includes(`Not${scope}`)) return `conflicting scopes ${scope} and Not${scope}`;
    const resource = Object.keys(hard).find((name) => !isTracked(scope, name));
    if (resource) return `unsupported scope applied to resource: ${scope} cannot limit ${resource}`;
  }
  return false;
}

function requirementProblems({ scopeName, operator, values = [] }: QuotaScope) {
  return {
    operator:
      !scopeName.endsWith('Class') && operator !== 'Exists' && `must be Exists for the scope ${scopeName}`,
    values: operator.endsWith('In')
      ? values.length === 0 && `Required value: for the operator ${operator}`
      : values.length > 0 && `must be empty for the operator ${operator}`,
  };
}

const specCauses = rules<NonNullable<ResourceQuota['spec']>>([
  {
    hard: [keys(quotaResourceName), resourceAmountRules],
    'scopes[]': among(...scopeNames),
    scopeSelector: { 'matchExpressions[]': requirementProblems },
  },
  ({ hard = {}, scopes = [], scopeSelector }: NonNullable<ResourceQuota['spec']>) => ({
    scopes: scopesProblem([...new Set(scopes)], hard),
    'scopeSelector.matchExpressions': scopesProblem(
      [...new Set(scopeSelector?.matchExpressions?.map(({ scopeName }) => scopeName))],
      hard,
    ),
  }),
]);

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
