/**
 * The names and traits of every built-in kind. Kind definitions, typed clients and the registry all read this
 * table. traits.ts explains the traits.
 */

import { valueAt } from '../meta/field-path.ts';
import type { KubeObject } from '../meta/object-meta.ts';
import { infrastructureNames } from './infrastructure-names.ts';
import {
  appConfig,
  basic,
  declareKind,
  editable,
  type KindNames,
  readOnly,
  replicated,
  returned,
  type Traits,
} from './traits.ts';

export type { KindNames };

const v1 = { version: 'v1', namespaced: true } as const;
const gantry = { ...v1, group: 'gantry.dev', categories: ['all', 'gantry'] } as const;
const gantryOnly = { ...gantry, categories: ['gantry'] } as const;
const gantryCluster = { ...gantryOnly, namespaced: false } as const;
const apps = { ...v1, group: 'apps', categories: ['all'] } as const;
const batch = { ...v1, group: 'batch', categories: ['all'] } as const;
const core = { ...v1, group: '' } as const;
const coreCluster = { ...core, namespaced: false } as const;
const rbac = { ...v1, group: 'rbac.authorization.k8s.io' } as const;
const autoscaler = { ...apps, group: 'autoscaling', shortNames: ['hpa'] } as const;
const extensions = { ...v1, categories: ['api-extensions'], namespaced: false } as const;
const admission = { ...extensions, group: 'admissionregistration.k8s.io' } as const;

const viewable = { ...basic, roles: readOnly() } as const;
const managed = { ...basic, roles: editable('status') } as const;
const supporting = { ...managed, member: 'supporting' } as const;
const generated = { ...viewable, history: false } as const;
const hiddenFromViewers = { read: 'edit', write: 'edit' } as const;
const accessControl = { ...appConfig, roles: { read: 'admin', write: 'admin' } } as const;
const autoscaling = {
  ...supporting,
  restorable: true,
  health: 'autoscaler',
  affectsScheduling: true,
} as const;
const withoutRollout = { type: 'Replicated', rollout: false } as const;
const cron = { ...supporting, restorable: true, health: 'cron', alerts: true } as const;
const data = { holds: 'data' } as const;
const taskData = { ...data, ...returned, usedByTasks: 'current' } as const;
const taskConfig = { ...appConfig, usedByTasks: 'pinned' } as const;
const run = { holds: 'run' } as const;
const task = {
  ...basic,
  ...run,
  template: { type: 'Task', path: 'spec' },
  member: 'serving',
  history: false,
} as const;
const podSubresources = [
  'attach',
  'ephemeralcontainers',
  'eviction',
  'exec',
  'log',
  'portforward',
  'proxy',
  'resize',
  'status',
];

export const names = {
  // If several workloads or schedules have the same name, `gantry why NAME` explains the first in this order.
  Deployment: declareKind('Deployment', { ...apps, shortNames: ['deploy'] }, replicated),
  StatefulSet: declareKind('StatefulSet', { ...apps, shortNames: ['sts'] }, replicated),
  DaemonSet: declareKind(
    'DaemonSet',
    { ...apps, shortNames: ['ds'] },
    { ...replicated, workload: { type: 'PerNode', rollout: true }, health: 'daemonSet' },
  ),
  BatchJob: declareKind('Job', batch, {
    ...managed,
    ...run,
    template: { type: 'Kubernetes', path: 'spec' },
    workload: { type: 'Batch', rollout: false },
    health: 'batchJob',
  }),
  ReplicaSet: declareKind(
    'ReplicaSet',
    { ...apps, shortNames: ['rs'] },
    { ...replicated, workload: { ...withoutRollout, isRevision: true }, health: 'replicaSet' },
  ),
  ReplicationController: declareKind(
    'ReplicationController',
    { ...core, shortNames: ['rc'], categories: ['all'] },
    { ...replicated, workload: withoutRollout },
  ),
  FleetDeployment: declareKind(
    'FleetDeployment',
    { ...gantryOnly, shortNames: ['fd'] },
    { ...replicated, workload: { type: 'Fleet', rollout: true }, health: 'fleetDeployment' },
  ),
  Job: declareKind(
    'Job',
    { ...gantry, shortNames: ['gj'] },
    {
      ...basic,
      template: { type: 'Job', path: 'spec' },
      workload: { type: 'Job', rollout: true },
      restorable: true,
      health: 'job',
      member: 'serving',
      alerts: true,
      roles: editable('demand', 'scale', 'status'),
    },
  ),
  CronJob: declareKind(
    'CronJob',
    { ...gantry, shortNames: ['gcj'] },
    { ...cron, template: { type: 'Job', path: 'spec.jobTemplate.spec' }, schedule: { starts: 'Job' } },
  ),
  BatchCronJob: declareKind(
    'CronJob',
    { ...batch, shortNames: ['cj'] },
    {
      ...cron,
      template: { type: 'Kubernetes', path: 'spec.jobTemplate.spec' },
      schedule: { starts: 'BatchJob' },
      health: 'batchCronJob',
      alerts: false,
    },
  ),
  CronWorkflow: declareKind(
    'CronWorkflow',
    { ...gantry, shortNames: ['cwf'] },
    { ...cron, template: { type: 'Workflow', path: 'spec.workflowSpec' }, schedule: { starts: 'Workflow' } },
  ),

  Task: declareKind(
    'Task',
    { ...gantry, shortNames: ['gt'] },
    { ...task, health: 'task', roles: editable(...podSubresources, 'messages') },
  ),
  Pod: declareKind(
    'Pod',
    { ...core, shortNames: ['po'], categories: ['all'], viewOf: { group: gantry.group, plural: 'tasks' } },
    { ...task, ...returned, health: 'pod', roles: editable(...podSubresources) },
  ),
  Workflow: declareKind(
    'Workflow',
    { ...gantry, shortNames: ['wf'] },
    {
      ...basic,
      ...run,
      template: { type: 'Workflow', path: 'spec' },
      health: 'workflow',
      roles: editable('approval', 'retry', 'status', 'stop'),
    },
  ),
  WorkflowTemplate: declareKind(
    'WorkflowTemplate',
    { ...gantry, shortNames: ['wft'], categories: [] },
    { ...appConfig, template: { type: 'Workflow', path: 'spec' } },
  ),
  Backfill: declareKind('Backfill', gantryOnly, {
    ...managed,
    ...run,
    health: 'backfill',
    affectsScheduling: true,
  }),
  Application: declareKind('Application', gantryOnly, { ...managed, health: 'application', alerts: true }),
  Queue: declareKind('Queue', { ...gantryCluster, shortNames: ['gq'] }, { ...viewable, health: 'queue' }),
  NodePool: declareKind(
    'NodePool',
    { ...gantryCluster, shortNames: ['np'] },
    { ...viewable, health: 'nodePool', affectsScheduling: true },
  ),
  NodeMaintenance: declareKind('NodeMaintenance', gantryCluster, { ...basic, ...run, health: 'maintenance' }),
  NodeHealthCheck: declareKind('NodeHealthCheck', gantryCluster, { ...basic, health: 'nodeCheck' }),
  Reservation: declareKind(
    'Reservation',
    { ...gantry, shortNames: ['rsv'] },
    { ...supporting, health: 'reservation', affectsScheduling: true },
  ),
  Probe: declareKind('Probe', gantryOnly, { ...supporting, restorable: true, health: 'probe', alerts: true }),
  MemberCluster: declareKind(
    'MemberCluster',
    { ...gantryCluster, shortNames: ['member', 'members'] },
    { ...basic, health: 'controllerConditions' },
  ),
  BackupTarget: declareKind('BackupTarget', gantryCluster, { ...basic, ...data, health: 'backupTarget' }),
  VolumeBackup: declareKind('VolumeBackup', gantryOnly, { ...managed, ...data, health: 'operation' }),
  VolumeBackupSchedule: declareKind('VolumeBackupSchedule', gantryOnly, {
    ...supporting,
    health: 'backupSchedule',
    alerts: true,
  }),
  VolumeRestore: declareKind('VolumeRestore', gantryOnly, { ...managed, ...run, health: 'operation' }),
  VolumeMove: declareKind('VolumeMove', gantryOnly, {
    ...basic,
    ...run,
    health: 'operation',
    roles: readOnly('status'),
  }),
  ImagePolicy: declareKind('ImagePolicy', gantryCluster, basic),
  StoredImage: declareKind('StoredImage', { ...gantry, categories: [] }, { ...generated, ...data }),
  // Viewers may not read Uploads, because a working directory may contain credentials.
  Upload: declareKind(
    'Upload',
    { ...gantry, categories: [] },
    { ...generated, usedByTasks: 'current', roles: hiddenFromViewers },
  ),
  Framework: declareKind('Framework', { ...gantry, shortNames: ['fw'] }, managed),
  Offer: declareKind('Offer', gantryOnly, viewable),

  ControllerRevision: declareKind('ControllerRevision', { ...apps, categories: [] }, generated),
  // Nothing runs the template of a PodTemplate, so admission does not check it.
  PodTemplate: declareKind('PodTemplate', core, { ...basic, ...returned, restorable: true }),
  Namespace: declareKind(
    'Namespace',
    { ...coreCluster, shortNames: ['ns'] },
    { ...viewable, ...taskData, containsObjects: true },
  ),
  Node: declareKind(
    'Node',
    { ...coreCluster, shortNames: ['no'] },
    { ...basic, health: 'node', affectsScheduling: true },
  ),
  Event: declareKind('Event', { ...core, shortNames: ['ev'] }, generated),
  NewerEvent: declareKind(
    'Event',
    { ...v1, group: 'events.k8s.io', shortNames: ['ev'], viewOf: { group: '', plural: 'events' } },
    generated,
  ),
  ResourceQuota: declareKind(
    'ResourceQuota',
    { ...core, shortNames: ['quota'] },
    { ...basic, ...returned, roles: readOnly('status'), affectsScheduling: true },
  ),
  LimitRange: declareKind(
    'LimitRange',
    { ...core, shortNames: ['limits'] },
    { ...viewable, restorable: true, affectsScheduling: true },
  ),
  ConfigMap: declareKind('ConfigMap', { ...core, shortNames: ['cm'] }, taskConfig),
  // Editors may read Secrets and request tokens, because the tasks that they run can obtain both anyway.
  Secret: declareKind('Secret', core, { ...taskConfig, roles: hiddenFromViewers }),
  ServiceAccount: declareKind(
    'ServiceAccount',
    { ...core, shortNames: ['sa'] },
    { ...appConfig, ...returned, roles: editable('token') },
  ),
  Service: declareKind(
    'Service',
    { ...core, shortNames: ['svc'], categories: ['all'] },
    {
      ...appConfig,
      ...returned,
      health: 'service',
      member: 'supporting',
      network: { type: 'Service' },
      roles: editable('proxy'),
    },
  ),
  Endpoints: declareKind('Endpoints', { ...core, plural: 'endpoints', shortNames: ['ep'] }, generated),
  PersistentVolume: declareKind(
    'PersistentVolume',
    { ...coreCluster, shortNames: ['pv'] },
    { ...basic, ...data, ...returned, health: 'volume' },
  ),
  PersistentVolumeClaim: declareKind(
    'PersistentVolumeClaim',
    { ...core, shortNames: ['pvc'] },
    { ...basic, ...taskData, health: 'claim', member: 'supporting', roles: editable() },
  ),
  StorageClass: declareKind(
    'StorageClass',
    { ...coreCluster, group: 'storage.k8s.io', shortNames: ['sc'] },
    { ...basic, ...returned },
  ),
  EndpointSlice: declareKind('EndpointSlice', { ...v1, group: 'discovery.k8s.io' }, generated),
  Lease: declareKind(
    'Lease',
    { ...v1, group: 'coordination.k8s.io' },
    { ...generated, roles: hiddenFromViewers },
  ),
  PriorityClass: declareKind(
    'PriorityClass',
    { ...coreCluster, group: 'scheduling.k8s.io', shortNames: ['pc'] },
    basic,
  ),
  PodDisruptionBudget: declareKind(
    'PodDisruptionBudget',
    { ...v1, group: 'policy', shortNames: ['pdb'] },
    { ...managed, restorable: true },
  ),
  Role: declareKind('Role', rbac, accessControl),
  ClusterRole: declareKind('ClusterRole', { ...rbac, namespaced: false }, basic),
  RoleBinding: declareKind('RoleBinding', rbac, accessControl),
  ClusterRoleBinding: declareKind('ClusterRoleBinding', { ...rbac, namespaced: false }, basic),
  HorizontalPodAutoscaler: declareKind(
    'HorizontalPodAutoscaler',
    { ...autoscaler, version: 'v2' },
    autoscaling,
  ),
  OlderAutoscaler: declareKind(
    'HorizontalPodAutoscaler',
    { ...autoscaler, viewOf: { group: autoscaler.group, plural: 'horizontalpodautoscalers' } },
    autoscaling,
  ),
  CustomResourceDefinition: declareKind(
    'CustomResourceDefinition',
    { ...extensions, group: 'apiextensions.k8s.io', shortNames: ['crd', 'crds'] },
    { ...basic, ...data, containsObjects: true },
  ),
  MutatingWebhookConfiguration: declareKind('MutatingWebhookConfiguration', admission, basic),
  ValidatingWebhookConfiguration: declareKind('ValidatingWebhookConfiguration', admission, basic),
  ValidatingAdmissionPolicy: declareKind('ValidatingAdmissionPolicy', admission, basic),
  APIService: declareKind('APIService', { ...extensions, group: 'apiregistration.k8s.io' }, basic),
  ValidatingAdmissionPolicyBinding: declareKind('ValidatingAdmissionPolicyBinding', admission, basic),
  MutatingAdmissionPolicy: declareKind('MutatingAdmissionPolicy', admission, basic),
  MutatingAdmissionPolicyBinding: declareKind('MutatingAdmissionPolicyBinding', admission, basic),
  ...infrastructureNames,
} as const satisfies Record<string, KindNames & { traits: Traits }>;

export type BuiltinNames = (typeof names)[keyof typeof names];

/** Refers to a kind, as its names, an object of the kind or an owner reference does. */
export type KindReference = { kind: string } & ({ group: string } | { apiVersion: string });

export function groupKindOf(reference: KindReference): string {
  const group = 'apiVersion' in reference ? apiGroupOf(reference.apiVersion) : reference.group;
  return `${group}/${reference.kind}`;
}

const traitsByKind = new Map<string, Traits>(
  Object.values(names).map((each) => [groupKindOf(each), each.traits]),
);

export const isCustomKind = (reference: KindReference): boolean => !traitsByKind.has(groupKindOf(reference));

/** Returns the `basic` traits for a custom kind. */
export function traitsOf(reference: KindReference): Traits {
  return traitsByKind.get(groupKindOf(reference)) ?? basic;
}

/** Returns what an object has at the path of its `template` trait. The object need not be valid. */
export function templateHolderOf(object: KubeObject): unknown {
  const { template } = traitsOf(object);
  return template && valueAt(object, template.path);
}

/** Returns what messages call the runs of a schedule. */
export function runNoun(reference: KindReference): 'job' | 'workflow' {
  return traitsOf(reference).schedule?.starts === 'Workflow' ? 'workflow' : 'job';
}

/** Returns the kinds whose traits pass `test`, in the order of the table. */
export function kindsWith(test: (traits: Traits) => unknown): BuiltinNames[] {
  return Object.values(names).filter(({ traits }) => test(traits));
}

export function listKindOf({ kind, listKind = `${kind}List` }: KindNames): string {
  return listKind;
}

/** Returns the group of an `apiVersion`, which is '' for the core group. */
export function apiGroupOf(apiVersion: string): string {
  return apiVersion.split('/').at(-2) ?? '';
}

export function apiVersionOf({ group, version }: Pick<KindNames, 'group' | 'version'>): string {
  return group === '' ? version : `${group}/${version}`;
}

/**
 * A Pod and its Task are one object, so a reference may name either kind. Returns the reference with the kind Pod,
 * which is what Kubernetes clients expect. A reference to another kind is returned unchanged.
 */
export function podReference<T extends { apiVersion?: string; kind?: string }>(reference: T): T {
  const { apiVersion, kind } = reference;
  if (kind !== names.Task.kind) return reference;
  if (apiVersion === undefined) return { ...reference, kind: names.Pod.kind };
  if (apiVersion !== apiVersionOf(names.Task)) return reference;
  return { ...reference, apiVersion: apiVersionOf(names.Pod), kind: names.Pod.kind };
}

/** Returns a reference to a Pod as a reference to its Task, which is the kind that is stored and cached. */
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
/** The ConfigMap with the schedulers and profiles of `gantry server --scheduler`. */
export const schedulersRecord = { namespace: systemNamespace, name: 'gantry-schedulers' } as const;
/** The event source name of node agents. Kubernetes clients select the events of nodes by this name. */
export const nodeComponent = 'kubelet';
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
/** The node condition that reports whether the node closes its internal ports to untrusted networks. */
export const portsFilteredCondition = 'PortsFiltered';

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
