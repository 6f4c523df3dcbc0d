/**
 * Computes an object's quota usage, keyed by quota resource name: `pods`, `requests.cpu`,
 * `count/deployments.apps`. CPU is in millicores and everything else in whole units, as in resourceAmounts.
 * Pure functions.
 */
import type { AnyObject } from '../../meta/object-meta.ts';
import { addAmounts, formatAmount, type ResourceAmounts, resourceAmounts } from '../../meta/quantity.ts';
import { storedBytes } from '../images/image-versions.ts';
import type { StoredImage } from '../images/stored-image.ts';
import { type KindNames, names } from '../names.ts';
import { gatewayNamespaceOf, gatewayProxies, proxyRequests } from '../services/gateway-proxies.ts';
import type { Service } from '../services/service.ts';
import type { VolumeSnapshot } from '../snapshots/volume-snapshot.ts';
import type { PersistentVolumeClaim } from '../storage/persistent-volume-claim.ts';
import { storageBytes } from '../storage/volume-size.ts';
import type { Task } from '../tasks/task.ts';
import { isTerminal } from '../tasks/task-phase.ts';
import { qosClass } from '../tasks/task-qos.ts';
import { taskLimits, taskRequests } from '../tasks/task-request.ts';
import { hasTaskResources } from '../tasks/task-resources.ts';
import type { QuotaScope, ResourceQuota } from './resource-quota.ts';

type Kind = Pick<KindNames, 'group' | 'plural'>;

const is = (kind: Kind, other: Kind): boolean => kind.group === other.group && kind.plural === other.plural;
export const isTaskKind = (kind: Kind): boolean => is(kind, names.Task);

/**
 * Returns the resource that a key in a ResourceQuota refers to. For example, both `requests.cpu` and `cpu`
 * give `cpu`.
 */
const resourceOf = (name: string): string => name.replace(/^(?:requests|limits)\./, '');

export function hardAmounts({ spec }: ResourceQuota): ResourceAmounts {
  return Object.fromEntries(
    Object.entries(spec?.hard ?? {}).map(([name, quantity]) => {
      const resource = resourceOf(name);
      return [name, resourceAmounts({ [resource]: quantity })[resource] ?? 0];
    }),
  );
}

export function shownAmount(name: string, amount: number): string {
  return formatAmount(resourceOf(name), amount);
}

/** Returns the quota resource names that count objects of this kind. */
export function countNames({ group, plural }: Kind): string[] {
  return group === '' ? [`count/${plural}`, plural] : [`count/${plural}.${group}`];
}

/** The quota resource for the bytes of a namespace's images in the cluster's registry. */
export const imageStorageResource = 'gantry.dev/image-storage';

/** Ends the message of a push that exceeds the quota. */
export const imageStorageAdvice =
  "to free space, remove images with 'gantry image delete', and then run 'gantry image prune --stored'";

/** The quota resource for the bytes that a namespace's backups take in their targets. */
export const backupStorageResource = 'gantry.dev/backup-storage';

interface MeteredKind {
  kind: Kind;
  amounts(object: AnyObject): ResourceAmounts;
}

/**
 * The kinds whose objects use more of a quota than their count. The quota's status and the checks of writes both
 * follow from an entry. A resource whose name ends with `storage` is shown in bytes.
 */
const meteredKinds: readonly MeteredKind[] = [
  { kind: names.Task, amounts: (task) => ({ 'count/pods': 1, ...podUsage((task as Task).spec) }) },
  { kind: names.PersistentVolumeClaim, amounts: (claim) => claimUsage(claim as PersistentVolumeClaim) },
  {
    kind: names.VolumeSnapshot,
    amounts: (snapshot) => resourceAmounts((snapshot as VolumeSnapshot).status?.quotaUsage),
  },
  {
    kind: names.VolumeBackup,
    amounts: ({ status }) => ({ [backupStorageResource]: Number(status?.['repositoryBytes'] ?? 0) }),
  },
  { kind: names.Service, amounts: (service) => serviceUsage(service as Service) },
  {
    kind: names.StoredImage,
    amounts: (image) => ({ [imageStorageResource]: storedBytes((image as StoredImage).versions) }),
  },
];

export const isMetered = (kind: Kind): boolean => meteredKinds.some((metered) => is(kind, metered.kind));

/** Returns the quota usage of an object. Terminated tasks use no quota. */
export function usageOf(kind: Kind, object: AnyObject): ResourceAmounts {
  if (isTaskKind(kind) && isTerminal((object as Task).status?.phase)) return {};
  const counted = Object.fromEntries(countNames(kind).map((name) => [name, 1]));
  return { ...counted, ...meteredKinds.find((metered) => is(kind, metered.kind))?.amounts(object) };
}

/**
 * Returns a second namespace whose quotas the object counts against, or undefined if there is none. Only one
 * case exists: the Service in front of a Gateway's proxies also counts against the quotas of the Gateway's
 * namespace.
 */
export function chargedNamespaceOf(kind: Kind, object: AnyObject): string | undefined {
  return is(kind, names.Service) ? gatewayNamespaceOf(object) : undefined;
}

const proxyTask = {
  spec: {
    priorityClassName: gatewayProxies.priorityClassName,
    containers: Object.entries(proxyRequests).map(([name, requests]) => ({ name, resources: { requests } })),
  },
} as unknown as AnyObject;

/**
 * Returns how much of the given quota an object uses. The object may be in a different namespace than the
 * quota. For example, the Service in front of a Gateway's proxies counts against the quotas of the Gateway's
 * namespace.
 */
export function usageIn(quota: ResourceQuota, kind: Kind, object: AnyObject): ResourceAmounts {
  const { namespace } = quota.metadata;
  const isCharged = chargedNamespaceOf(kind, object) === namespace;
  if (!isCharged && object.metadata.namespace !== namespace) return {};
  const used = isInScope(quota, kind, object) ? usageOf(kind, object) : {};
  if (isCharged && isInScope(quota, names.Task, proxyTask))
    for (let replica = 0; replica < gatewayProxies.replicas; replica++)
      addAmounts(used, usageOf(names.Task, proxyTask));
  return used;
}

function podUsage(spec: Task['spec']): ResourceAmounts {
  const { pods = 1, ...requests } = taskRequests(spec);
  return {
    pods,
    ...requests,
    ...renamed(requests, 'requests.'),
    ...renamed(taskLimits(spec), 'limits.'),
  };
}

const renamed = (amounts: ResourceAmounts, prefix: string): ResourceAmounts =>
  Object.fromEntries(Object.entries(amounts).map(([name, amount]) => [prefix + name, amount]));

function claimUsage({ spec, status }: PersistentVolumeClaim): ResourceAmounts {
  const own = {
    persistentvolumeclaims: 1,
    'requests.storage': Math.max(
      storageBytes(spec.resources?.requests),
      storageBytes(status?.allocatedResources),
    ),
  };
  const { storageClassName } = spec;
  const ofClass = storageClassName ? renamed(own, `${storageClassName}.storageclass.storage.k8s.io/`) : {};
  return { ...own, ...ofClass };
}

function serviceUsage({ spec }: Service): ResourceAmounts {
  const hasNodePorts = spec.type === 'NodePort' || spec.type === 'LoadBalancer';
  return {
    'services.nodeports': hasNodePorts ? (spec.ports?.length ?? 0) : 0,
    'services.loadbalancers': spec.type === 'LoadBalancer' ? 1 : 0,
  };
}

export function scopesOf({ spec }: ResourceQuota): QuotaScope[] {
  return [
    ...(spec?.scopes ?? []).map((scopeName) => ({ scopeName, operator: 'Exists' as const })),
    ...(spec?.scopeSelector?.matchExpressions ?? []),
  ];
}

/** Reports whether an object matches the quota's scopes. A scoped quota only counts pods. */
export function isInScope(quota: ResourceQuota, kind: Kind, object: AnyObject): boolean {
  const scopes = scopesOf(quota);
  if (scopes.length === 0) return true;
  return isTaskKind(kind) && scopes.every((scope) => matchesScope(scope, object as Task));
}

function matchesScope({ scopeName, operator, values = [] }: QuotaScope, { spec }: Task): boolean {
  const isBestEffort = (): boolean => qosClass(spec) === 'BestEffort';
  const isTerminating = spec.activeDeadlineSeconds !== undefined;
  switch (scopeName) {
    case 'BestEffort':
      return isBestEffort();
    case 'NotBestEffort':
      return !isBestEffort();
    case 'Terminating':
      return isTerminating;
    case 'NotTerminating':
      return !isTerminating;
    case 'PriorityClass': {
      const { priorityClassName = '' } = spec;
      if (operator === 'Exists') return priorityClassName !== '';
      if (operator === 'DoesNotExist') return priorityClassName === '';
      return values.includes(priorityClassName) === (operator === 'In');
    }
    default:
      return false;
  }
}

const explicit = ['cpu', 'memory', 'requests.cpu', 'requests.memory', 'limits.cpu', 'limits.memory'];

/**
 * Checks that every container specifies the CPU and memory requests and limits that the quota covers. Returns
 * an error such as `must specify limits.cpu for: main`, or undefined if no value is missing. As in Kubernetes, a task
 * with any task-level resources is exempt.
 */
export function missingAmounts({ spec: quota }: ResourceQuota, spec: Task['spec']): string | undefined {
  if (hasTaskResources(spec)) return undefined;
  const { containers, initContainers = [] } = spec;
  const missing = Object.keys(quota?.hard ?? {})
    .filter((name) => explicit.includes(name))
    .sort()
    .flatMap((name) => {
      const part = name.startsWith('limits.') ? 'limits' : 'requests';
      const without = [...containers, ...initContainers].filter(
        ({ resources }) => resources?.[part]?.[resourceOf(name)] === undefined,
      );
      const who = without.map((container) => container.name).sort();
      return who.length === 0 ? [] : [`${name} for: ${who.join(',')}`];
    });
  return missing.length === 0 ? undefined : `must specify ${missing.join('; ')}`;
}
