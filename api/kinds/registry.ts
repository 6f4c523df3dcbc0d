/**
 * The list of built-in kinds. To add a kind, define it in its own file, declare its names and traits in
 * `names.ts`, and add it here. Also add it to `resources.ts`, unless it is a view of another kind, as Pod is of Task.
 */

import { namespaceKind } from './access/namespace.ts';
import { clusterRoleKind, roleKind } from './access/role.ts';
import { clusterRoleBindingKind, roleBindingKind } from './access/role-binding.ts';
import { serviceAccountKind } from './access/service-account.ts';
import { mutatingAdmissionPolicyKind } from './admission/mutating-admission-policy.ts';
import { mutatingAdmissionPolicyBindingKind } from './admission/mutating-admission-policy-binding.ts';
import { mutatingWebhookConfigurationKind } from './admission/mutating-webhook-configuration.ts';
import { validatingAdmissionPolicyKind } from './admission/validating-admission-policy.ts';
import { validatingAdmissionPolicyBindingKind } from './admission/validating-admission-policy-binding.ts';
import { validatingWebhookConfigurationKind } from './admission/validating-webhook-configuration.ts';
import { applicationKind } from './applications/application.ts';
import { autoscalerKind } from './autoscaling/horizontal-pod-autoscaler.ts';
import { autoscalerV1Kind } from './autoscaling/horizontal-pod-autoscaler-v1.ts';
import { nodePoolKind } from './autoscaling/node-pool.ts';
import { backupTargetKind } from './backups/backup-target.ts';
import { volumeBackupKind } from './backups/volume-backup.ts';
import { volumeBackupScheduleKind } from './backups/volume-backup-schedule.ts';
import { volumeRestoreKind } from './backups/volume-restore.ts';
import { signingRequestKind } from './certificates/signing-request.ts';
import { leaseKind } from './control-plane/lease.ts';
import { apiServiceKind } from './custom/api-service.ts';
import { customResourceDefinitionKind } from './custom/custom-resource-definition.ts';
import { type AnyKind, anyKind } from './define-kind.ts';
import { podDisruptionBudgetKind } from './disruptions/pod-disruption-budget.ts';
import { memberClusterKind } from './fleet/member-cluster.ts';
import { tcpRouteKind, tlsRouteKind } from './gateways/connection-routes.ts';
import { gatewayKind } from './gateways/gateway.ts';
import { gatewayClassKind } from './gateways/gateway-class.ts';
import { grpcRouteKind } from './gateways/grpc-route.ts';
import { httpRouteKind } from './gateways/http-route.ts';
import { referenceGrantKind } from './gateways/reference-grant.ts';
import { eventKind } from './history/event.ts';
import { newerEventKind } from './history/events-v1.ts';
import { imagePolicyKind } from './images/image-policy.ts';
import { storedImageKind } from './images/stored-image.ts';
import { cronJobKind } from './jobs/cron-job.ts';
import { jobKind } from './jobs/job.ts';
import { nodeHealthCheckKind } from './maintenance/node-health-check.ts';
import { nodeMaintenanceKind } from './maintenance/node-maintenance.ts';
import { frameworkKind } from './mesos/framework.ts';
import { offerKind } from './mesos/offer.ts';
import { ingressClassKind, ingressKind } from './networking/ingress.ts';
import { networkPolicyKind } from './networking/policies/network-policy.ts';
import { ownedAddressKind, serviceRangeKind } from './networking/service-addresses.ts';
import { nodeKind } from './nodes/node.ts';
import { podKind } from './pods/pod.ts';
import { probeKind } from './probes/probe.ts';
import { limitRangeKind } from './quotas/limit-range.ts';
import { resourceQuotaKind } from './quotas/resource-quota.ts';
import { reservationKind } from './reservations/reservation.ts';
import { priorityClassKind } from './scheduling/priority-class.ts';
import { queueKind } from './scheduling/queue.ts';
import { endpointSliceKind } from './services/endpoint-slice.ts';
import { endpointsKind } from './services/endpoints.ts';
import { serviceKind } from './services/service.ts';
import { volumeSnapshotKind } from './snapshots/volume-snapshot.ts';
import { volumeSnapshotClassKind } from './snapshots/volume-snapshot-class.ts';
import { volumeSnapshotContentKind } from './snapshots/volume-snapshot-content.ts';
import { configMapKind } from './storage/config-map.ts';
import { persistentVolumeKind } from './storage/persistent-volume.ts';
import { persistentVolumeClaimKind } from './storage/persistent-volume-claim.ts';
import { secretKind } from './storage/secret.ts';
import { storageClassKind } from './storage/storage-class.ts';
import { uploadKind } from './storage/upload.ts';
import { volumeMoveKind } from './storage/volume-move.ts';
import { flowSchemaKind, priorityLevelKind } from './stored-only/cluster-policies.ts';
import {
  deviceClassKind,
  resourceClaimKind,
  resourceClaimTemplateKind,
  resourceSliceKind,
} from './stored-only/devices.ts';
import {
  csiDriverKind,
  csiNodeKind,
  csiStorageCapacityKind,
  volumeAttachmentKind,
  volumeAttributesClassKind,
} from './stored-only/storage.ts';
import { taskKind } from './tasks/task.ts';
import { backfillKind } from './workflows/backfill.ts';
import { cronWorkflowKind } from './workflows/cron-workflow.ts';
import { workflowKind } from './workflows/workflow.ts';
import { workflowTemplateKind } from './workflows/workflow-template.ts';
import { batchCronJobKind } from './workloads/batch-cron-job.ts';
import { batchJobKind } from './workloads/batch-job.ts';
import { controllerRevisionKind } from './workloads/controller-revision.ts';
import { daemonSetKind } from './workloads/daemon-set.ts';
import { deploymentKind } from './workloads/deployment.ts';
import { fleetDeploymentKind } from './workloads/fleet-deployment.ts';
import { replicaSetKind } from './workloads/replica-set.ts';
import { replicationControllerKind } from './workloads/replication-controller.ts';
import { runtimeClassKind } from './workloads/runtime-class.ts';
import { statefulSetKind } from './workloads/stateful-set.ts';
import { podTemplateKind } from './workloads/stored-template.ts';

export const builtinKinds: readonly AnyKind[] = [
  // The batch/v1 Job and CronJob kinds must come before Gantry's own Job and CronJob. kubectl resolves `jobs`
  // to the first API group in discovery that has a resource of that name.
  anyKind(batchJobKind),
  anyKind(batchCronJobKind),
  anyKind(jobKind),
  anyKind(taskKind),
  anyKind(cronJobKind),
  anyKind(workflowKind),
  anyKind(workflowTemplateKind),
  anyKind(cronWorkflowKind),
  anyKind(backfillKind),
  anyKind(applicationKind),
  anyKind(fleetDeploymentKind),
  anyKind(queueKind),
  anyKind(nodePoolKind),
  anyKind(nodeMaintenanceKind),
  anyKind(nodeHealthCheckKind),
  anyKind(reservationKind),
  anyKind(probeKind),
  anyKind(memberClusterKind),
  anyKind(backupTargetKind),
  anyKind(volumeBackupKind),
  anyKind(volumeBackupScheduleKind),
  anyKind(volumeRestoreKind),
  anyKind(volumeMoveKind),
  anyKind(uploadKind),
  anyKind(imagePolicyKind),
  anyKind(storedImageKind),
  anyKind(frameworkKind),
  anyKind(offerKind),
  anyKind(deploymentKind),
  anyKind(replicaSetKind),
  anyKind(statefulSetKind),
  anyKind(controllerRevisionKind),
  anyKind(replicationControllerKind),
  anyKind(daemonSetKind),
  anyKind(podTemplateKind),
  anyKind(podKind),
  anyKind(nodeKind),
  anyKind(namespaceKind),
  anyKind(eventKind),
  anyKind(newerEventKind),
  anyKind(configMapKind),
  anyKind(secretKind),
  anyKind(serviceAccountKind),
  anyKind(serviceKind),
  anyKind(endpointsKind),
  anyKind(endpointSliceKind),
  anyKind(persistentVolumeClaimKind),
  anyKind(persistentVolumeKind),
  anyKind(storageClassKind),
  anyKind(volumeSnapshotKind),
  anyKind(volumeSnapshotContentKind),
  anyKind(volumeSnapshotClassKind),
  anyKind(resourceQuotaKind),
  anyKind(limitRangeKind),
  anyKind(autoscalerKind),
  anyKind(autoscalerV1Kind),
  anyKind(ingressKind),
  anyKind(ingressClassKind),
  anyKind(gatewayClassKind),
  anyKind(gatewayKind),
  anyKind(httpRouteKind),
  anyKind(grpcRouteKind),
  anyKind(tlsRouteKind),
  anyKind(tcpRouteKind),
  anyKind(referenceGrantKind),
  anyKind(networkPolicyKind),
  anyKind(serviceRangeKind),
  anyKind(ownedAddressKind),
  anyKind(runtimeClassKind),
  anyKind(csiNodeKind),
  anyKind(csiDriverKind),
  anyKind(volumeAttachmentKind),
  anyKind(csiStorageCapacityKind),
  anyKind(volumeAttributesClassKind),
  anyKind(resourceClaimKind),
  anyKind(resourceClaimTemplateKind),
  anyKind(resourceSliceKind),
  anyKind(deviceClassKind),
  anyKind(flowSchemaKind),
  anyKind(priorityLevelKind),
  anyKind(signingRequestKind),
  anyKind(leaseKind),
  anyKind(priorityClassKind),
  anyKind(podDisruptionBudgetKind),
  anyKind(roleKind),
  anyKind(clusterRoleKind),
  anyKind(roleBindingKind),
  anyKind(clusterRoleBindingKind),
  anyKind(customResourceDefinitionKind),
  anyKind(mutatingWebhookConfigurationKind),
  anyKind(validatingWebhookConfigurationKind),
  anyKind(validatingAdmissionPolicyKind),
  anyKind(validatingAdmissionPolicyBindingKind),
  anyKind(mutatingAdmissionPolicyKind),
  anyKind(mutatingAdmissionPolicyBindingKind),
  anyKind(apiServiceKind),
];
