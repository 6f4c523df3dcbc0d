/**
 * The default ClusterRoles of every cluster, as in Kubernetes. The roles view, edit, admin and cluster-admin
 * are for users. The role system:auth-delegator is for programs that delegate authentication and
 * authorization to the API server, and system:persistent-volume-provisioner is for external provisioners.
 */

import { clusterInfo, publicNamespace } from '../../kinds/access/cluster-info.ts';
import type { PolicyRule } from '../../kinds/access/policy-rule.ts';
import { names } from '../../kinds/names.ts';
import { anonymousUser, groupNames } from '../user.ts';

/**
 * An annotation for the default RBAC roles. If it is `false` on a role, a newer API server does not update
 * that role at startup.
 */
export const autoUpdateAnnotation = 'rbac.authorization.kubernetes.io/autoupdate';

const read = ['get', 'list', 'watch'];
const write = ['create', 'update', 'patch', 'delete', 'deletecollection'];

/**
 * Returns the `resource/subresource` names for `pods` or `tasks`. Pods (core group) and tasks (gantry.dev)
 * are the same objects under two names.
 */
const ofTasks = (plural: string, subresources: readonly string[]): string[] =>
  subresources.map((subresource) => `${plural}/${subresource}`);
const readSubresources = ['log', 'status'];
const writeSubresources = [
  'attach',
  'ephemeralcontainers',
  'eviction',
  'exec',
  'portforward',
  'proxy',
  'resize',
];

/** The workload resources of the apps/v1 API. */
const workloads = ['daemonsets', 'deployments', 'replicasets', 'statefulsets'];

/** The namespaced Gateway API resources, which teams create themselves. */
const gatewayKinds = ['gateways', 'grpcroutes', 'httproutes', 'referencegrants', 'tcproutes', 'tlsroutes'];

/** The resources of the batch/v1 API. */
const batchKinds = ['cronjobs', 'jobs'];

const backupKinds = ['volumebackups', 'volumebackupschedules', 'volumerestores'];

const viewRules: readonly PolicyRule[] = [
  {
    verbs: read,
    apiGroups: [names.VolumeSnapshot.group],
    resources: ['volumesnapshots', 'volumesnapshots/status', 'volumesnapshotclasses'],
  },
  {
    verbs: read,
    apiGroups: [''],
    resources: [
      'configmaps',
      'endpoints',
      'events',
      'namespaces',
      'persistentvolumeclaims',
      'pods',
      'services',
      'limitranges',
      'resourcequotas',
      'resourcequotas/status',
      'serviceaccounts',
      ...ofTasks('pods', readSubresources),
      'replicationcontrollers',
      'replicationcontrollers/scale',
      'replicationcontrollers/status',
    ],
  },
  {
    verbs: read,
    apiGroups: ['gantry.dev'],
    resources: [
      'cronjobs',
      'cronjobs/status',
      'cronworkflows',
      'cronworkflows/status',
      'backfills',
      'backfills/status',
      'fleetdeployments',
      'fleetdeployments/scale',
      'fleetdeployments/status',
      'jobs',
      'jobs/scale',
      'jobs/status',
      'tasks',
      'nodepools',
      'queues',
      'reservations',
      'reservations/status',
      'workflows',
      'workflows/status',
      'workflowtemplates',
      'frameworks',
      'frameworks/status',
      'offers',
      'probes',
      'probes/status',
      'storedimages',
      ...backupKinds.flatMap((kind) => [kind, `${kind}/status`]),
      'volumemoves',
      'volumemoves/status',
      ...ofTasks('tasks', readSubresources),
    ],
  },
  {
    verbs: read,
    apiGroups: ['apps'],
    resources: [
      'controllerrevisions',
      ...workloads.flatMap((kind) => [kind, `${kind}/scale`, `${kind}/status`]),
    ],
  },
  {
    verbs: read,
    apiGroups: ['batch'],
    resources: batchKinds.flatMap((kind) => [kind, `${kind}/status`]),
  },
  { verbs: read, apiGroups: ['discovery.k8s.io'], resources: ['endpointslices'] },
  { verbs: read, apiGroups: ['events.k8s.io'], resources: ['events'] },
  { verbs: read, apiGroups: ['metrics.k8s.io'], resources: ['pods', 'tasks'] },
  { verbs: read, apiGroups: ['policy'], resources: ['poddisruptionbudgets', 'poddisruptionbudgets/status'] },
  {
    verbs: read,
    apiGroups: ['autoscaling'],
    resources: ['horizontalpodautoscalers', 'horizontalpodautoscalers/status'],
  },
  {
    verbs: read,
    apiGroups: ['networking.k8s.io'],
    resources: ['ingresses', 'ingresses/status', 'networkpolicies'],
  },
  {
    verbs: read,
    apiGroups: [names.Gateway.group],
    resources: ['gatewayclasses', ...gatewayKinds.flatMap((kind) => [kind, `${kind}/status`])],
  },
  {
    verbs: read,
    apiGroups: ['resource.k8s.io'],
    resources: ['resourceclaims', 'resourceclaims/status', 'resourceclaimtemplates'],
  },
];

/**
 * The rules of the `edit` role. They include Secrets and service account tokens, because a user who can run
 * tasks in a namespace can already obtain both through those tasks.
 */
const editRules: readonly PolicyRule[] = [
  ...viewRules,
  { verbs: read, apiGroups: [''], resources: ['pods/proxy', 'secrets', 'services/proxy'] },
  { verbs: read, apiGroups: ['gantry.dev'], resources: ['tasks/messages', 'tasks/proxy'] },
  { verbs: [...read, ...write], apiGroups: [names.Lease.group], resources: ['leases'] },
  // The view role excludes Uploads, because a working directory may contain credentials.
  { verbs: [...read, ...write], apiGroups: ['gantry.dev'], resources: ['uploads'] },
  // Users write StoredImages by pushing to the registry, which checks the image's name.
  { verbs: ['delete', 'deletecollection'], apiGroups: ['gantry.dev'], resources: ['storedimages'] },
  { verbs: ['get', 'create', 'delete'], apiGroups: ['gantry.dev'], resources: ['storedimages/content'] },
  {
    verbs: write,
    apiGroups: [''],
    resources: [
      'configmaps',
      'persistentvolumeclaims',
      'pods',
      'secrets',
      'serviceaccounts',
      'services',
      'serviceaccounts/token',
      'services/proxy',
      ...ofTasks('pods', writeSubresources),
      'replicationcontrollers',
      'replicationcontrollers/scale',
    ],
  },
  {
    verbs: write,
    apiGroups: ['gantry.dev'],
    resources: [
      'backfills',
      'cronjobs',
      'cronworkflows',
      'fleetdeployments',
      'fleetdeployments/scale',
      'frameworks',
      'jobs',
      'jobs/demand',
      'jobs/scale',
      'probes',
      ...backupKinds,
      'reservations',
      'tasks',
      'workflows',
      'workflows/approval',
      'workflows/retry',
      'workflows/stop',
      'workflowtemplates',
      ...ofTasks('tasks', ['messages', ...writeSubresources]),
    ],
  },
  { verbs: write, apiGroups: ['apps'], resources: workloads.flatMap((kind) => [kind, `${kind}/scale`]) },
  { verbs: write, apiGroups: [names.VolumeSnapshot.group], resources: ['volumesnapshots'] },
  { verbs: write, apiGroups: ['batch'], resources: batchKinds },
  { verbs: write, apiGroups: ['policy'], resources: ['poddisruptionbudgets'] },
  { verbs: write, apiGroups: ['autoscaling'], resources: ['horizontalpodautoscalers'] },
  { verbs: write, apiGroups: ['networking.k8s.io'], resources: ['ingresses', 'networkpolicies'] },
  { verbs: write, apiGroups: [names.Gateway.group], resources: gatewayKinds },
  { verbs: write, apiGroups: ['resource.k8s.io'], resources: ['resourceclaims', 'resourceclaimtemplates'] },
];

const adminRules: readonly PolicyRule[] = [
  ...editRules,
  { verbs: [...read, ...write], apiGroups: [names.Role.group], resources: ['rolebindings', 'roles'] },
];

const everything: readonly PolicyRule[] = [
  { verbs: ['*'], apiGroups: ['*'], resources: ['*'] },
  { verbs: ['*'], nonResourceURLs: ['*'] },
];

const delegated: readonly PolicyRule[] = [
  { verbs: ['create'], apiGroups: ['authentication.k8s.io'], resources: ['tokenreviews'] },
  { verbs: ['create'], apiGroups: ['authorization.k8s.io'], resources: ['subjectaccessreviews'] },
];

const provisionerRules: readonly PolicyRule[] = [
  { verbs: [...read, 'create', 'delete'], apiGroups: [''], resources: ['persistentvolumes'] },
  { verbs: [...read, 'update'], apiGroups: [''], resources: ['persistentvolumeclaims'] },
  { verbs: read, apiGroups: ['storage.k8s.io'], resources: ['storageclasses'] },
  { verbs: ['watch', 'create', 'update', 'patch'], apiGroups: ['', 'events.k8s.io'], resources: ['events'] },
];

/**
 * Builds an aggregated default ClusterRole, which inherits the rules of every ClusterRole labeled
 * `aggregate-to-<name>`. `lesser` names less privileged default roles. The new role also inherits the rules
 * that are aggregated to those roles.
 */
const aggregatedRole = (name: string, rules: readonly PolicyRule[], lesser: readonly string[] = []) => ({
  metadata: { name },
  rules,
  aggregationRule: {
    clusterRoleSelectors: [...lesser, name].map((role) => ({
      matchLabels: { [`${names.Role.group}/aggregate-to-${role}`]: 'true' },
    })),
  },
});

export const defaultRoles = [
  aggregatedRole('view', viewRules),
  aggregatedRole('edit', editRules, ['view']),
  aggregatedRole('admin', adminRules, ['view', 'edit']),
  { metadata: { name: 'cluster-admin' }, rules: everything },
  { metadata: { name: 'system:auth-delegator' }, rules: delegated },
  { metadata: { name: 'system:persistent-volume-provisioner' }, rules: provisionerRules },
];

export const defaultRoleBinding = {
  metadata: { name: 'cluster-admin' },
  subjects: [{ kind: 'Group', name: groupNames.masters }],
  roleRef: { kind: names.ClusterRole.kind, name: 'cluster-admin' },
};

/**
 * Allows reading the cluster-info ConfigMap, which holds the cluster CA. A joining machine reads it before
 * the machine has authenticated itself or verified the API server.
 */
export const clusterInfoRole = {
  metadata: { name: 'gantry:cluster-info', namespace: publicNamespace },
  rules: [{ verbs: ['get'], apiGroups: [''], resources: ['configmaps'], resourceNames: [clusterInfo] }],
};

export const clusterInfoBinding = {
  metadata: clusterInfoRole.metadata,
  subjects: [{ kind: 'User', name: anonymousUser.name }],
  roleRef: { kind: names.Role.kind, name: clusterInfoRole.metadata.name },
};
