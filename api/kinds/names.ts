/** The names of every kind. Kind definitions, typed clients and the registry all read this table. */

import { infrastructureNames } from './infrastructure-names.ts';

export interface KindNames {
  /** The API group, or '' for the core group. */
  group: string;
  version: string;
  kind: string;
  plural: string;
  singular: string;
  /** The kind of a list of these objects. Defaults to `<kind>List`. */
  listKind?: string;
  shortNames: readonly string[];
  categories: readonly string[];
  namespaced: boolean;
  /**
   * Set if this kind is only a view of another, stored kind. For example, each Pod is converted from a stored
   * Task. The value identifies the stored resource.
   */
  viewOf?: { group: string; plural: string };
}

const gantry = {
  group: 'gantry.dev',
  version: 'v1',
  namespaced: true,
  categories: ['all', 'gantry'],
} as const;
const gantryOnly = { ...gantry, shortNames: [], categories: ['gantry'] } as const;
const rbac = {
  group: 'rbac.authorization.k8s.io',
  version: 'v1',
  shortNames: [],
  categories: [],
} as const;
const admission = {
  group: 'admissionregistration.k8s.io',
  version: 'v1',
  shortNames: [],
  categories: ['api-extensions'],
  namespaced: false,
} as const;
const apps = { group: 'apps', version: 'v1', namespaced: true, categories: ['all'] } as const;
const autoscaler = {
  group: 'autoscaling',
  kind: 'HorizontalPodAutoscaler',
  plural: 'horizontalpodautoscalers',
  singular: 'horizontalpodautoscaler',
  shortNames: ['hpa'],
  categories: ['all'],
  namespaced: true,
} as const;
const batch = { group: 'batch', version: 'v1', namespaced: true, categories: ['all'] } as const;
const core = { group: '', version: 'v1', namespaced: true, categories: [] } as const;

/** Derives the singular and plural resource names from the kind. */
function deriveNames<const K extends string, B extends object>(kind: K, base: B) {
  const singular = kind.toLowerCase();
  return { ...base, kind, singular, plural: `${singular}s` };
}

export const names = {
  Job: { ...gantry, kind: 'Job', plural: 'jobs', singular: 'job', shortNames: ['gj'] },
  Task: { ...gantry, kind: 'Task', plural: 'tasks', singular: 'task', shortNames: ['gt'] },
  Workflow: { ...gantry, kind: 'Workflow', plural: 'workflows', singular: 'workflow', shortNames: ['wf'] },
  WorkflowTemplate: {
    ...gantry,
    kind: 'WorkflowTemplate',
    plural: 'workflowtemplates',
    singular: 'workflowtemplate',
    shortNames: ['wft'],
    categories: [],
  },
  CronJob: { ...gantry, kind: 'CronJob', plural: 'cronjobs', singular: 'cronjob', shortNames: ['gcj'] },
  CronWorkflow: deriveNames('CronWorkflow', { ...gantry, shortNames: ['cwf'] }),
  Backfill: deriveNames('Backfill', gantryOnly),
  FleetDeployment: deriveNames('FleetDeployment', { ...gantryOnly, shortNames: ['fd'] }),
  Queue: {
    ...gantry,
    kind: 'Queue',
    plural: 'queues',
    singular: 'queue',
    shortNames: ['gq'],
    namespaced: false,
    categories: ['gantry'],
  },
  NodePool: {
    ...gantry,
    kind: 'NodePool',
    plural: 'nodepools',
    singular: 'nodepool',
    shortNames: ['np'],
    namespaced: false,
    categories: ['gantry'],
  },
  NodeMaintenance: deriveNames('NodeMaintenance', { ...gantryOnly, namespaced: false }),
  NodeHealthCheck: deriveNames('NodeHealthCheck', { ...gantryOnly, namespaced: false }),
  Reservation: deriveNames('Reservation', { ...gantry, shortNames: ['rsv'] }),
  Probe: deriveNames('Probe', { ...gantry, shortNames: [], categories: ['gantry'] }),
  MemberCluster: deriveNames('MemberCluster', {
    ...gantryOnly,
    shortNames: ['member', 'members'],
    namespaced: false,
  }),
  BackupTarget: deriveNames('BackupTarget', { ...gantryOnly, namespaced: false }),
  VolumeBackup: deriveNames('VolumeBackup', gantryOnly),
  VolumeBackupSchedule: deriveNames('VolumeBackupSchedule', gantryOnly),
  VolumeRestore: deriveNames('VolumeRestore', gantryOnly),
  VolumeMove: deriveNames('VolumeMove', { ...gantry, shortNames: [], categories: ['gantry'] }),
  ImagePolicy: { ...deriveNames('ImagePolicy', gantryOnly), plural: 'imagepolicies', namespaced: false },
  StoredImage: deriveNames('StoredImage', { ...gantryOnly, categories: [] }),
  Upload: deriveNames('Upload', { ...gantryOnly, categories: [] }),
  Framework: deriveNames('Framework', { ...gantry, shortNames: ['fw'] }),
  Offer: deriveNames('Offer', { ...gantry, shortNames: [], categories: ['gantry'] }),
  Deployment: {
    ...apps,
    kind: 'Deployment',
    plural: 'deployments',
    singular: 'deployment',
    shortNames: ['deploy'],
  },
  ReplicaSet: {
    ...apps,
    kind: 'ReplicaSet',
    plural: 'replicasets',
    singular: 'replicaset',
    shortNames: ['rs'],
  },
  StatefulSet: {
    ...apps,
    kind: 'StatefulSet',
    plural: 'statefulsets',
    singular: 'statefulset',
    shortNames: ['sts'],
  },
  DaemonSet: {
    ...apps,
    kind: 'DaemonSet',
    plural: 'daemonsets',
    singular: 'daemonset',
    shortNames: ['ds'],
  },
  ControllerRevision: {
    ...apps,
    kind: 'ControllerRevision',
    plural: 'controllerrevisions',
    singular: 'controllerrevision',
    shortNames: [],
    categories: [],
  },
  ReplicationController: {
    ...core,
    kind: 'ReplicationController',
    plural: 'replicationcontrollers',
    singular: 'replicationcontroller',
    shortNames: ['rc'],
    categories: ['all'],
  },
  PodTemplate: {
    ...core,
    kind: 'PodTemplate',
    plural: 'podtemplates',
    singular: 'podtemplate',
    shortNames: [],
  },
  BatchJob: { ...batch, kind: 'Job', plural: 'jobs', singular: 'job', shortNames: [] },
  BatchCronJob: { ...batch, kind: 'CronJob', plural: 'cronjobs', singular: 'cronjob', shortNames: ['cj'] },
  Pod: {
    ...core,
    kind: 'Pod',
    plural: 'pods',
    singular: 'pod',
    shortNames: ['po'],
    categories: ['all'],
    viewOf: { group: 'gantry.dev', plural: 'tasks' },
  },
  Namespace: {
    ...core,
    kind: 'Namespace',
    plural: 'namespaces',
    singular: 'namespace',
    shortNames: ['ns'],
    namespaced: false,
  },
  Node: { ...core, kind: 'Node', plural: 'nodes', singular: 'node', shortNames: ['no'], namespaced: false },
  Event: { ...core, kind: 'Event', plural: 'events', singular: 'event', shortNames: ['ev'] },
  NewerEvent: {
    group: 'events.k8s.io',
    version: 'v1',
    kind: 'Event',
    plural: 'events',
    singular: 'event',
    shortNames: [],
    categories: [],
    namespaced: true,
    viewOf: { group: '', plural: 'events' },
  },
  ResourceQuota: {
    ...core,
    kind: 'ResourceQuota',
    plural: 'resourcequotas',
    singular: 'resourcequota',
    shortNames: ['quota'],
  },
  LimitRange: {
    ...core,
    kind: 'LimitRange',
    plural: 'limitranges',
    singular: 'limitrange',
    shortNames: ['limits'],
  },
  ConfigMap: { ...core, kind: 'ConfigMap', plural: 'configmaps', singular: 'configmap', shortNames: ['cm'] },
  Secret: { ...core, kind: 'Secret', plural: 'secrets', singular: 'secret', shortNames: [] },
  ServiceAccount: {
    ...core,
    kind: 'ServiceAccount',
    plural: 'serviceaccounts',
    singular: 'serviceaccount',
    shortNames: ['sa'],
  },
  Service: {
    ...core,
    kind: 'Service',
    plural: 'services',
    singular: 'service',
    shortNames: ['svc'],
    categories: ['all'],
  },
  Endpoints: { ...core, kind: 'Endpoints', plural: 'endpoints', singular: 'endpoints', shortNames: ['ep'] },
  PersistentVolume: {
    ...core,
    kind: 'PersistentVolume',
    plural: 'persistentvolumes',
    singular: 'persistentvolume',
    shortNames: ['pv'],
    namespaced: false,
  },
  PersistentVolumeClaim: {
    ...core,
    kind: 'PersistentVolumeClaim',
    plural: 'persistentvolumeclaims',
    singular: 'persistentvolumeclaim',
    shortNames: ['pvc'],
  },
  StorageClass: {
    group: 'storage.k8s.io',
    version: 'v1',
    kind: 'StorageClass',
    plural: 'storageclasses',
    singular: 'storageclass',
    shortNames: ['sc'],
    categories: [],
    namespaced: false,
  },
  EndpointSlice: {
    group: 'discovery.k8s.io',
    version: 'v1',
    kind: 'EndpointSlice',
    plural: 'endpointslices',
    singular: 'endpointslice',
    shortNames: [],
    categories: [],
    namespaced: true,
  },
  Lease: {
    group: 'coordination.k8s.io',
    version: 'v1',
    kind: 'Lease',
    plural: 'leases',
    singular: 'lease',
    shortNames: [],
    categories: [],
    namespaced: true,
  },
  PriorityClass: {
    group: 'scheduling.k8s.io',
    version: 'v1',
    kind: 'PriorityClass',
    plural: 'priorityclasses',
    singular: 'priorityclass',
    shortNames: ['pc'],
    categories: [],
    namespaced: false,
  },
  PodDisruptionBudget: {
    group: 'policy',
    version: 'v1',
    kind: 'PodDisruptionBudget',
    plural: 'poddisruptionbudgets',
    singular: 'poddisruptionbudget',
    shortNames: ['pdb'],
    categories: [],
    namespaced: true,
  },
  Role: { ...rbac, kind: 'Role', plural: 'roles', singular: 'role', namespaced: true },
  ClusterRole: {
    ...rbac,
    kind: 'ClusterRole',
    plural: 'clusterroles',
    singular: 'clusterrole',
    namespaced: false,
  },
  RoleBinding: {
    ...rbac,
    kind: 'RoleBinding',
    plural: 'rolebindings',
    singular: 'rolebinding',
    namespaced: true,
  },
  ClusterRoleBinding: {
    ...rbac,
    kind: 'ClusterRoleBinding',
    plural: 'clusterrolebindings',
    singular: 'clusterrolebinding',
    namespaced: false,
  },
  HorizontalPodAutoscaler: { ...autoscaler, version: 'v2' },
  OlderAutoscaler: {
    ...autoscaler,
    version: 'v1',
    viewOf: { group: autoscaler.group, plural: autoscaler.plural },
  },
  CustomResourceDefinition: {
    group: 'apiextensions.k8s.io',
    version: 'v1',
    kind: 'CustomResourceDefinition',
    plural: 'customresourcedefinitions',
    singular: 'customresourcedefinition',
    shortNames: ['crd', 'crds'],
    categories: ['api-extensions'],
    namespaced: false,
  },
  MutatingWebhookConfiguration: deriveNames('MutatingWebhookConfiguration', admission),
  ValidatingWebhookConfiguration: deriveNames('ValidatingWebhookConfiguration', admission),
  ValidatingAdmissionPolicy: {
    ...deriveNames('ValidatingAdmissionPolicy', admission),
    plural: 'validatingadmissionpolicies',
  },
  APIService: deriveNames('APIService', { ...admission, group: 'apiregistration.k8s.io' }),
  ValidatingAdmissionPolicyBinding: deriveNames('ValidatingAdmissionPolicyBinding', admission),
  ...infrastructureNames,
} as const satisfies Record<string, KindNames>;

export function listKindOf({ kind, listKind = `${kind}List` }: KindNames): string {
  return listKind;
}

export function apiVersionOf({ group, version }: Pick<KindNames, 'group' | 'version'>): string {
  return group === '' ? version : `${group}/${version}`;
}

/**
 * Rewrites a reference to a Pod as a reference to the corresponding Task. The API server stores only Tasks,
 * and converts them to Pods on request. A stored object may refer only to stored kinds, so it cannot refer to
 * a Pod.
 */
export function storedReference<T extends { apiVersion?: string; kind?: string }>(reference: T): T {
  const { apiVersion = apiVersionOf(names.Pod), kind } = reference;
  if (kind !== names.Pod.kind || apiVersion !== apiVersionOf(names.Pod)) return reference;
  return { ...reference, apiVersion: apiVersionOf(names.Task), kind: names.Task.kind };
}

/** The default namespace, which exists in every cluster. */
export const defaultNamespace = 'default';
/** The service account that every namespace has. */
export const defaultAccount = 'default';
/** The name of the scheduler that places a task if the task does not specify a scheduler. */
export const defaultScheduler = 'default-scheduler';
/** The scheduler name of tasks placed by Mesos frameworks. The default scheduler ignores these tasks. */
export const frameworkScheduler = 'frameworks';
export const systemNamespace = 'kube-system';
/** The event source name of node agents, the equivalent of `kubelet` in Kubernetes. */
export const nodeComponent = 'gantry-node';
/** The namespace of the Leases that node agents renew. `kubectl describe node` looks for them there. */
export const nodeLeaseNamespace = 'kube-node-lease';

/** The ConfigMap in every namespace with the CA certificates that tasks use to verify the API server. */
export const rootCertificates = 'kube-root-ca.crt';

/** The directory in containers that holds the service account token and the CA certificate. */
export const apiAccessPath = '/var/run/secrets/kubernetes.io/serviceaccount';

/** Finalizer on Namespace, set by the API server. Keeps the namespace until it is empty. */
export const namespaceFinalizer = 'gantry.dev/namespace-content';

/** The finalizer that the API server removes from a CRD once all its custom resources are deleted. */
export const customResourceFinalizer = 'customresourcecleanup.apiextensions.k8s.io';

/**
 * Finalizer on Workflow, set by the workflow controller. Keeps the workflow until the jobs that delete its
 * artifacts exist.
 */
export const artifactsFinalizer = 'gantry.dev/delete-artifacts';

/** Finalizer on Queue, set by the API server. Keeps the queue until none of its jobs has any tasks. */
export const queueFinalizer = 'gantry.dev/queue-in-use';

/** Finalizer on NodePool, set by the API server. Keeps the pool until all its machines are deprovisioned. */
export const poolFinalizer = 'gantry.dev/machines';

/** The node label that holds the node's name. */
export const hostnameLabel = 'kubernetes.io/hostname';

/** The name of the port that Gantry adds to the leader of a distributed job. The other members connect to it. */
export const leaderPortName = 'gantry-leader';

/** The node condition that reports whether the node can give each task its own network. */
export const taskNetworksCondition = 'TaskNetworks';

/**
 * Annotation on Task, set by the control plane. The Kubernetes workload, such as a Deployment, that the task
 * belongs to.
 */
export const workloadAnnotation = 'gantry.dev/workload';

/**
 * Annotation on Kubernetes workloads, set by users. The vertical autoscaling policy, as JSON in the format of a
 * Gantry Job's `spec.resources`.
 */
export const resourcesAnnotation = 'gantry.dev/resources';

/**
 * Annotation on Deployment and StatefulSet, set by users. With the value `settings`, a change to a ConfigMap or
 * Secret that the pod template references starts a rolling update.
 */
export const followAnnotation = 'gantry.dev/follow';

/**
 * Annotation on StatefulSet, set by users. The `runPolicy` of the Gantry Job that runs its pods, such as
 * `AtMostOnce`.
 */
export const runPolicyAnnotation = 'gantry.dev/run-policy';

/**
 * The default for what happens to a task whose node becomes unreachable. With AtLeastOnce, the task is
 * replaced even though it may still be running, so two copies can run until the node reconnects. See
 * tasks/run-policy.ts.
 */
export const defaultRunPolicy = 'AtLeastOnce';

/** Annotation on Task, set by the control plane. The Pod fields that Task has no equivalent for, as JSON. */
export const podAnnotation = 'gantry.dev/pod';
