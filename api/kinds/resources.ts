/**
 * Exports one constant for each API kind, such as `Job`. Pass the constant to the API client to say which
 * kind to read or write. The client builds the URL from the constant, and TypeScript infers the type of the
 * result. For example, this call returns an object of type `Job`:
 *
 *   const web = await client.get(Job, { namespace: 'default', name: 'web' });
 *
 * This file loads no schemas, so that API clients start quickly.
 */
import type { KubeObject } from '../meta/object-meta.ts';
import { apiVersionOf, type KindNames, names } from './names.ts';

export interface Resource<T extends KubeObject> extends KindNames {
  /** The `group/version` string, as in an object's apiVersion. */
  apiVersion: string;
  /**
   * This field only tells the TypeScript compiler the type of the resource's objects. It is never set at run
   * time.
   */
  readonly objectType?: T;
}

type OptionalNames = 'singular' | 'shortNames' | 'categories';

/** Describes a kind to the client. `singular` defaults to the kind in lower case. */
export function resource<T extends KubeObject>(
  given: Omit<KindNames, OptionalNames> & Partial<Pick<KindNames, OptionalNames>>,
): Resource<T> {
  const { singular = given.kind.toLowerCase(), shortNames = [], categories = [] } = given;
  return { ...given, singular, shortNames, categories, apiVersion: apiVersionOf(given) };
}

export const Job = resource<import('./jobs/job.ts').Job>(names.Job);
export type Job = import('./jobs/job.ts').Job;
export const Task = resource<import('./tasks/task.ts').Task>(names.Task);
export type Task = import('./tasks/task.ts').Task;
/**
 * The resource descriptor that clients use to read and write tasks as Kubernetes Pods. It is not in the
 * `builtinResources` list, because the Task entry in that list covers the same objects.
 */
export const Pod = resource<import('./pods/pod-schema.ts').Pod>(names.Pod);
export type Pod = import('./pods/pod-schema.ts').Pod;
export const CronJob = resource<import('./jobs/cron-job.ts').CronJob>(names.CronJob);
export type CronJob = import('./jobs/cron-job.ts').CronJob;
export const Workflow = resource<import('./workflows/workflow.ts').Workflow>(names.Workflow);
export type Workflow = import('./workflows/workflow.ts').Workflow;
export const WorkflowTemplate = resource<import('./workflows/workflow-template.ts').WorkflowTemplate>(
  names.WorkflowTemplate,
);
export type WorkflowTemplate = import('./workflows/workflow-template.ts').WorkflowTemplate;
export const CronWorkflow = resource<import('./workflows/cron-workflow.ts').CronWorkflow>(names.CronWorkflow);
export type CronWorkflow = import('./workflows/cron-workflow.ts').CronWorkflow;
export const FleetDeployment = resource<import('./workloads/fleet-deployment.ts').FleetDeployment>(
  names.FleetDeployment,
);
export type FleetDeployment = import('./workloads/fleet-deployment.ts').FleetDeployment;
export const Backfill = resource<import('./workflows/backfill.ts').Backfill>(names.Backfill);
export type Backfill = import('./workflows/backfill.ts').Backfill;
export const Queue = resource<import('./scheduling/queue.ts').Queue>(names.Queue);
export type Queue = import('./scheduling/queue.ts').Queue;
export const NodePool = resource<import('./autoscaling/node-pool.ts').NodePool>(names.NodePool);
export type NodePool = import('./autoscaling/node-pool.ts').NodePool;
export const NodeMaintenance = resource<import('./maintenance/node-maintenance.ts').NodeMaintenance>(
  names.NodeMaintenance,
);
export type NodeMaintenance = import('./maintenance/node-maintenance.ts').NodeMaintenance;
export const NodeHealthCheck = resource<import('./maintenance/node-health-check.ts').NodeHealthCheck>(
  names.NodeHealthCheck,
);
export type NodeHealthCheck = import('./maintenance/node-health-check.ts').NodeHealthCheck;
export type Machine = import('./autoscaling/node-pool.ts').Machine;
export const VolumeMove = resource<import('./storage/volume-move.ts').VolumeMove>(names.VolumeMove);
export type VolumeMove = import('./storage/volume-move.ts').VolumeMove;
export const ImagePolicy = resource<import('./images/image-policy.ts').ImagePolicy>(names.ImagePolicy);
export type ImagePolicy = import('./images/image-policy.ts').ImagePolicy;
export const StoredImage = resource<import('./images/stored-image.ts').StoredImage>(names.StoredImage);
export type StoredImage = import('./images/stored-image.ts').StoredImage;
export const Upload = resource<import('./storage/upload.ts').Upload>(names.Upload);
export type Upload = import('./storage/upload.ts').Upload;
export const Application = resource<import('./applications/application-shapes.ts').Application>(
  names.Application,
);
export type Application = import('./applications/application-shapes.ts').Application;
export const Probe = resource<import('./probes/probe.ts').Probe>(names.Probe);
export type Probe = import('./probes/probe.ts').Probe;
export const MemberCluster = resource<import('./fleet/member-cluster.ts').MemberCluster>(names.MemberCluster);
export type MemberCluster = import('./fleet/member-cluster.ts').MemberCluster;
export const BackupTarget = resource<import('./backups/backup-target.ts').BackupTarget>(names.BackupTarget);
export type BackupTarget = import('./backups/backup-target.ts').BackupTarget;
export const VolumeBackup = resource<import('./backups/volume-backup.ts').VolumeBackup>(names.VolumeBackup);
export type VolumeBackup = import('./backups/volume-backup.ts').VolumeBackup;
export const VolumeBackupSchedule = resource<
  import('./backups/volume-backup-schedule.ts').VolumeBackupSchedule
>(names.VolumeBackupSchedule);
export type VolumeBackupSchedule = import('./backups/volume-backup-schedule.ts').VolumeBackupSchedule;
export const VolumeRestore = resource<import('./backups/volume-restore.ts').VolumeRestore>(
  names.VolumeRestore,
);
export type VolumeRestore = import('./backups/volume-restore.ts').VolumeRestore;
export const Reservation = resource<import('./reservations/reservation.ts').Reservation>(names.Reservation);
export type Reservation = import('./reservations/reservation.ts').Reservation;
export const Framework = resource<import('./mesos/framework.ts').Framework>(names.Framework);
export type Framework = import('./mesos/framework.ts').Framework;
export const Offer = resource<import('./mesos/offer.ts').Offer>(names.Offer);
export type Offer = import('./mesos/offer.ts').Offer;
export const Deployment = resource<import('./workloads/deployment.ts').Deployment>(names.Deployment);
export type Deployment = import('./workloads/deployment.ts').Deployment;
export const ReplicaSet = resource<import('./workloads/replica-set.ts').ReplicaSet>(names.ReplicaSet);
export type ReplicaSet = import('./workloads/replica-set.ts').ReplicaSet;
export const StatefulSet = resource<import('./workloads/stateful-set.ts').StatefulSet>(names.StatefulSet);
export type StatefulSet = import('./workloads/stateful-set.ts').StatefulSet;
export const DaemonSet = resource<import('./workloads/daemon-set.ts').DaemonSet>(names.DaemonSet);
export type DaemonSet = import('./workloads/daemon-set.ts').DaemonSet;
export const ControllerRevision = resource<import('./workloads/controller-revision.ts').ControllerRevision>(
  names.ControllerRevision,
);
export type ControllerRevision = import('./workloads/controller-revision.ts').ControllerRevision;
export const ReplicationController = resource<
  import('./workloads/replication-controller.ts').ReplicationController
>(names.ReplicationController);
export type ReplicationController = import('./workloads/replication-controller.ts').ReplicationController;
export const PodTemplate = resource<import('./workloads/stored-template.ts').StoredTemplate>(
  names.PodTemplate,
);
export type PodTemplate = import('./workloads/stored-template.ts').StoredTemplate;
export const BatchJob = resource<import('./workloads/batch-job.ts').BatchJob>(names.BatchJob);
export type BatchJob = import('./workloads/batch-job.ts').BatchJob;
export const BatchCronJob = resource<import('./workloads/batch-cron-job.ts').BatchCronJob>(
  names.BatchCronJob,
);
export type BatchCronJob = import('./workloads/batch-cron-job.ts').BatchCronJob;
export const Node = resource<import('./nodes/node.ts').Node>(names.Node);
export type Node = import('./nodes/node.ts').Node;
export const Namespace = resource<import('./access/namespace.ts').Namespace>(names.Namespace);
export type Namespace = import('./access/namespace.ts').Namespace;
export const Event = resource<import('./history/event.ts').Event>(names.Event);
export type Event = import('./history/event.ts').Event;
export const ConfigMap = resource<import('./storage/config-map.ts').ConfigMap>(names.ConfigMap);
export type ConfigMap = import('./storage/config-map.ts').ConfigMap;
export const Secret = resource<import('./storage/secret.ts').Secret>(names.Secret);
export type Secret = import('./storage/secret.ts').Secret;
export const ServiceAccount = resource<import('./access/service-account.ts').ServiceAccount>(
  names.ServiceAccount,
);
export type ServiceAccount = import('./access/service-account.ts').ServiceAccount;
export const Service = resource<import('./services/service.ts').Service>(names.Service);
export type Service = import('./services/service.ts').Service;
export const EndpointSlice = resource<import('./services/endpoint-slice.ts').EndpointSlice>(
  names.EndpointSlice,
);
export type EndpointSlice = import('./services/endpoint-slice.ts').EndpointSlice;
export const Endpoints = resource<import('./services/endpoints.ts').Endpoints>(names.Endpoints);
export type Endpoints = import('./services/endpoints.ts').Endpoints;
export const PersistentVolumeClaim = resource<
  import('./storage/persistent-volume-claim.ts').PersistentVolumeClaim
>(names.PersistentVolumeClaim);
export type PersistentVolumeClaim = import('./storage/persistent-volume-claim.ts').PersistentVolumeClaim;
export const PersistentVolume = resource<import('./storage/persistent-volume.ts').PersistentVolume>(
  names.PersistentVolume,
);
export type PersistentVolume = import('./storage/persistent-volume.ts').PersistentVolume;
export const StorageClass = resource<import('./storage/storage-class.ts').StorageClass>(names.StorageClass);
export type StorageClass = import('./storage/storage-class.ts').StorageClass;
export const VolumeSnapshot = resource<import('./snapshots/volume-snapshot.ts').VolumeSnapshot>(
  names.VolumeSnapshot,
);
export type VolumeSnapshot = import('./snapshots/volume-snapshot.ts').VolumeSnapshot;
export const VolumeSnapshotContent = resource<
  import('./snapshots/volume-snapshot-content.ts').VolumeSnapshotContent
>(names.VolumeSnapshotContent);
export type VolumeSnapshotContent = import('./snapshots/volume-snapshot-content.ts').VolumeSnapshotContent;
export const VolumeSnapshotClass = resource<
  import('./snapshots/volume-snapshot-class.ts').VolumeSnapshotClass
>(names.VolumeSnapshotClass);
export type VolumeSnapshotClass = import('./snapshots/volume-snapshot-class.ts').VolumeSnapshotClass;
export const Lease = resource<import('./control-plane/lease.ts').Lease>(names.Lease);
export type Lease = import('./control-plane/lease.ts').Lease;
export const PriorityClass = resource<import('./scheduling/priority-class.ts').PriorityClass>(
  names.PriorityClass,
);
export type PriorityClass = import('./scheduling/priority-class.ts').PriorityClass;
export const PodDisruptionBudget = resource<
  import('./disruptions/pod-disruption-budget.ts').PodDisruptionBudget
>(names.PodDisruptionBudget);
export type PodDisruptionBudget = import('./disruptions/pod-disruption-budget.ts').PodDisruptionBudget;
export const Role = resource<import('./access/role.ts').Role>(names.Role);
export type Role = import('./access/role.ts').Role;
export const ClusterRole = resource<import('./access/role.ts').ClusterRole>(names.ClusterRole);
export type ClusterRole = import('./access/role.ts').ClusterRole;
export const RoleBinding = resource<import('./access/role-binding.ts').RoleBinding>(names.RoleBinding);
export type RoleBinding = import('./access/role-binding.ts').RoleBinding;
export const ClusterRoleBinding = resource<import('./access/role-binding.ts').ClusterRoleBinding>(
  names.ClusterRoleBinding,
);
export type ClusterRoleBinding = import('./access/role-binding.ts').ClusterRoleBinding;
export const CustomResourceDefinition = resource<
  import('./custom/custom-resource-definition.ts').CustomResourceDefinition
>(names.CustomResourceDefinition);
export type CustomResourceDefinition =
  import('./custom/custom-resource-definition.ts').CustomResourceDefinition;

export const HorizontalPodAutoscaler = resource<
  import('./autoscaling/horizontal-pod-autoscaler.ts').HorizontalPodAutoscaler
>(names.HorizontalPodAutoscaler);
export type HorizontalPodAutoscaler =
  import('./autoscaling/horizontal-pod-autoscaler.ts').HorizontalPodAutoscaler;

export const ResourceQuota = resource<import('./quotas/resource-quota.ts').ResourceQuota>(
  names.ResourceQuota,
);
export type ResourceQuota = import('./quotas/resource-quota.ts').ResourceQuota;
export const LimitRange = resource<import('./quotas/limit-range.ts').LimitRange>(names.LimitRange);
export type LimitRange = import('./quotas/limit-range.ts').LimitRange;
export const MutatingAdmissionPolicy = resource<
  import('./admission/mutating-admission-policy.ts').MutatingAdmissionPolicy
>(names.MutatingAdmissionPolicy);
export type MutatingAdmissionPolicy =
  import('./admission/mutating-admission-policy.ts').MutatingAdmissionPolicy;
export const MutatingAdmissionPolicyBinding = resource<
  import('./admission/mutating-admission-policy-binding.ts').MutatingAdmissionPolicyBinding
>(names.MutatingAdmissionPolicyBinding);
export type MutatingAdmissionPolicyBinding =
  import('./admission/mutating-admission-policy-binding.ts').MutatingAdmissionPolicyBinding;
export const MutatingWebhookConfiguration = resource<
  import('./admission/mutating-webhook-configuration.ts').MutatingWebhookConfiguration
>(names.MutatingWebhookConfiguration);
export type MutatingWebhookConfiguration =
  import('./admission/mutating-webhook-configuration.ts').MutatingWebhookConfiguration;
export const ValidatingWebhookConfiguration = resource<
  import('./admission/validating-webhook-configuration.ts').ValidatingWebhookConfiguration
>(names.ValidatingWebhookConfiguration);
export type ValidatingWebhookConfiguration =
  import('./admission/validating-webhook-configuration.ts').ValidatingWebhookConfiguration;
export const ValidatingAdmissionPolicy = resource<
  import('./admission/validating-admission-policy.ts').ValidatingAdmissionPolicy
>(names.ValidatingAdmissionPolicy);
export type ValidatingAdmissionPolicy =
  import('./admission/validating-admission-policy.ts').ValidatingAdmissionPolicy;
export const APIService = resource<import('./custom/api-service.ts').APIService>(names.APIService);
export type APIService = import('./custom/api-service.ts').APIService;
export const ValidatingAdmissionPolicyBinding = resource<
  import('./admission/validating-admission-policy-binding.ts').ValidatingAdmissionPolicyBinding
>(names.ValidatingAdmissionPolicyBinding);
export type ValidatingAdmissionPolicyBinding =
  import('./admission/validating-admission-policy-binding.ts').ValidatingAdmissionPolicyBinding;
export const NetworkPolicy = resource<import('./networking/policies/network-policy.ts').NetworkPolicy>(
  names.NetworkPolicy,
);
export type NetworkPolicy = import('./networking/policies/network-policy.ts').NetworkPolicy;
export const CertificateSigningRequest = resource<import('./certificates/signing-request.ts').SigningRequest>(
  names.CertificateSigningRequest,
);
export type CertificateSigningRequest = import('./certificates/signing-request.ts').SigningRequest;
export const Ingress = resource<import('./networking/ingress.ts').Ingress>(names.Ingress);
export type Ingress = import('./networking/ingress.ts').Ingress;
export const IngressClass = resource<import('./networking/ingress.ts').IngressClass>(names.IngressClass);
export type IngressClass = import('./networking/ingress.ts').IngressClass;
export const GatewayClass = resource<import('./gateways/gateway-class.ts').GatewayClass>(names.GatewayClass);
export type GatewayClass = import('./gateways/gateway-class.ts').GatewayClass;
export const Gateway = resource<import('./gateways/gateway.ts').Gateway>(names.Gateway);
export type Gateway = import('./gateways/gateway.ts').Gateway;
export const HTTPRoute = resource<import('./gateways/http-route.ts').HttpRoute>(names.HTTPRoute);
export type HTTPRoute = import('./gateways/http-route.ts').HttpRoute;
export const GRPCRoute = resource<import('./gateways/grpc-route.ts').GrpcRoute>(names.GRPCRoute);
export type GRPCRoute = import('./gateways/grpc-route.ts').GrpcRoute;
export const TCPRoute = resource<import('./gateways/connection-routes.ts').TcpRoute>(names.TCPRoute);
export type TCPRoute = import('./gateways/connection-routes.ts').TcpRoute;
export const TLSRoute = resource<import('./gateways/connection-routes.ts').TlsRoute>(names.TLSRoute);
export type TLSRoute = import('./gateways/connection-routes.ts').TlsRoute;
export const ReferenceGrant = resource<import('./gateways/reference-grant.ts').ReferenceGrant>(
  names.ReferenceGrant,
);
export type ReferenceGrant = import('./gateways/reference-grant.ts').ReferenceGrant;

export const RuntimeClass = resource<import('./workloads/runtime-class.ts').RuntimeClass>(names.RuntimeClass);
export type RuntimeClass = import('./workloads/runtime-class.ts').RuntimeClass;

export const CSINode = resource<import('./stored-only/storage.ts').CsiNode>(names.CSINode);
export type CSINode = import('./stored-only/storage.ts').CsiNode;
export const CSIDriver = resource<import('./stored-only/storage.ts').CsiDriver>(names.CSIDriver);
export type CSIDriver = import('./stored-only/storage.ts').CsiDriver;
export const CSIStorageCapacity = resource<import('./stored-only/storage.ts').CsiStorageCapacity>(
  names.CSIStorageCapacity,
);
export type CSIStorageCapacity = import('./stored-only/storage.ts').CsiStorageCapacity;
export const VolumeAttachment = resource<import('./stored-only/storage.ts').VolumeAttachment>(
  names.VolumeAttachment,
);
export type VolumeAttachment = import('./stored-only/storage.ts').VolumeAttachment;

/** Kinds that Gantry stores mainly for third-party controllers to act on. */
const foreignResources = [
  names.ServiceCIDR,
  names.IPAddress,
  names.VolumeAttributesClass,
  names.ResourceClaim,
  names.ResourceClaimTemplate,
  names.ResourceSlice,
  names.DeviceClass,
  names.FlowSchema,
  names.PriorityLevelConfiguration,
].map((kindNames) => resource<KubeObject>(kindNames));

/**
 * All built-in kinds. When a namespace is deleted, its objects are deleted in this order. Owners, such as
 * Deployments, come before the objects that they create, so that they do not recreate objects that were just
 * deleted.
 */
export const builtinResources: readonly Resource<KubeObject>[] = [
  Application,
  HorizontalPodAutoscaler,
  Backfill,
  FleetDeployment,
  CronWorkflow,
  Workflow,
  WorkflowTemplate,
  CronJob,
  Deployment,
  ReplicaSet,
  StatefulSet,
  ControllerRevision,
  ReplicationController,
  DaemonSet,
  BatchCronJob,
  BatchJob,
  Job,
  Reservation,
  Probe,
  MemberCluster,
  BackupTarget,
  VolumeBackup,
  VolumeBackupSchedule,
  VolumeRestore,
  VolumeMove,
  Upload,
  ImagePolicy,
  StoredImage,
  Service,
  Endpoints,
  EndpointSlice,
  Task,
  PersistentVolumeClaim,
  PersistentVolume,
  StorageClass,
  VolumeSnapshot,
  VolumeSnapshotContent,
  VolumeSnapshotClass,
  NetworkPolicy,
  Ingress,
  IngressClass,
  HTTPRoute,
  GRPCRoute,
  TCPRoute,
  TLSRoute,
  ReferenceGrant,
  Gateway,
  GatewayClass,
  CSINode,
  CSIDriver,
  RuntimeClass,
  VolumeAttachment,
  CSIStorageCapacity,
  ...foreignResources,
  CertificateSigningRequest,
  ResourceQuota,
  LimitRange,
  PodTemplate,
  ConfigMap,
  Secret,
  ServiceAccount,
  Lease,
  Event,
  Node,
  Namespace,
  PriorityClass,
  Queue,
  NodePool,
  NodeMaintenance,
  NodeHealthCheck,
  Framework,
  Offer,
  PodDisruptionBudget,
  CustomResourceDefinition,
  APIService,
  MutatingWebhookConfiguration,
  ValidatingWebhookConfiguration,
  MutatingAdmissionPolicyBinding,
  MutatingAdmissionPolicy,
  ValidatingAdmissionPolicyBinding,
  ValidatingAdmissionPolicy,
  RoleBinding,
  Role,
  ClusterRoleBinding,
  ClusterRole,
];
