/**
 * The table of built-in admission plugins. The plugins that apply to a request run stage by stage, and from top to
 * bottom. Each sees the changes of those above it, and the first one that throws decides the response.
 */

import type { AnyKind } from '../../kinds/define-kind.ts';
import { type KindNames, kindsWith, names } from '../../kinds/names.ts';
import { isRoute, ownsJob } from '../../kinds/traits.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isTenant } from '../access/tenants.ts';
import type { Call } from '../call.ts';
import { hasMessage } from '../protobuf/message-table.ts';
import { admitBackupFinalizer } from './backup-finalizer.ts';
import { admitBackupUse } from './backup-permissions.ts';
import { admitBootstrapToken, admitCloudPool } from './bootstrap-token.ts';
import { admitBuilder } from './builder-task.ts';
import { admitClaimHold } from './claim-hold.ts';
import { admitClaimSize, admitClaimTemplateSizes } from './claim-size.ts';
import { admitCredentialRecord, guardCredentialRecord } from './credential-records.ts';
import { admitClaim, admitIngress } from './default-class.ts';
import { warnOfDataLoss } from './definition-changes.ts';
import { admitDeploymentAnnotations } from './deployment-annotations.ts';
import { admitDeviceAdminAccess } from './device-admin-access.ts';
import { admitGrants } from './escalation.ts';
import { admitFleetDeployment } from './fleet-deployments.ts';
import { admitHostAccess, admitHostPorts } from './host-access.ts';
import { recordIngressHosts, recordRouteHosts } from './host-claims.ts';
import { admitImages } from './image-names.ts';
import { admitSignedImages, keepPinnedDigests, needsImageCheck } from './image-policies/admit-images.ts';
import { warnOfIngress, warnOfIngressClass } from './ingress-annotations.ts';
import { admitIntegerRanges } from './integer-ranges.ts';
import { warnOfLikelyMistakes } from './likely-mistakes.ts';
import { admitLimits, admitResizeLimits } from './limit-ranges.ts';
import { admitNamespaceCleanup } from './namespace-cleanup.ts';
import { admitNamespaceDeletion, preserveNamespaceFinalizer } from './namespace-lifecycle.ts';
import { taintNewNode } from './new-node.ts';
import { admitNewTask, awaitTaskReferences } from './new-task.ts';
import { admitNodeCommands } from './node-commands.ts';
import { admitDeletionByNode, admitWriteByNode } from './node-writes.ts';
import { admitComplexity } from './object-complexity.ts';
import { warnOfOversizedWork } from './oversized-work.ts';
import { admitOwners } from './owner-admission.ts';
import { admitPinnedRevisions } from './pinned-revisions.ts';
import { admitPod, defaultServiceAccount } from './pod-defaults.ts';
import { admitPodOnlyFields } from './pod-only-fields.ts';
import { admitNamespacePolicy, admitSecurity } from './pod-security.ts';
import { admitPodTemplate } from './pod-templates.ts';
import { admitPolicyChanges } from './policy-changes.ts';
import { admitParamKind, admitParamRef } from './policy-parameters.ts';
import { admitPreviewEndpoints, withholdParentValues } from './previews.ts';
import { admitPriority } from './priority-use.ts';
import { admitQueueDeletion, admitQueueParent } from './queue-parent.ts';
import { admitQueue } from './queue-use.ts';
import { warnOfResourceNames } from './resource-names.ts';
import { admitDebugContainers, admitRuntimeClass, warnOfRuntimeClass } from './runtime-class.ts';
import { admitSchedulerProfiles } from './scheduler-profiles.ts';
import { admitSecretUse } from './secret-use.ts';
import { populateServiceAccountSecret } from './service-account-secrets.ts';
import { admitService } from './service-address.ts';
import { admitRequestChange, admitSigningRequest } from './signing-requests.ts';
import { admitStoredImages } from './stored-images.ts';
import { awaitOwner, recordSubmitter, submittedKinds } from './submitter.ts';
import { admitSurplusClass } from './surplus-class.ts';
import { admitTaskTimeLimit, admitTemplateTimeLimits, admitTimeLimitChange } from './time-limits.ts';
import { admitTrustedProxies } from './trusted-proxies.ts';
import { admitVolumeKey, admitVolumeKeyDeletion } from './volume-keys.ts';
import { recordPhaseTransition } from './volume-phase.ts';
import { admitWireguardAddress } from './wireguard-addresses.ts';
import { admitScheduledRun } from './workflow-authors.ts';
import { verifyCronWorkflow, verifyWorkflow, verifyWorkflowTemplate } from './workflow-definitions.ts';
import { admitWorkflowSchedule } from './workflow-schedules.ts';
import { admitWorkflow, admitWorkflowTemplate } from './workflow-templates.ts';
import { admitWorkloadStatus } from './workload-status.ts';

/** A patch or server-side apply counts as the create or update that it results in. */
export type AdmissionVerb = 'create' | 'update' | 'delete';

/**
 * The stages of a write, in order. `prepare` sees the unvalidated request. `beforeWebhooks` runs only for a create that
 * a webhook or policy reviews. `main` follows validation, and `verify` has the checks that take time. `identified`
 * sees a new object with its UID. Only `prepare` and `verify` may return a promise.
 */
export type AdmissionStage = 'prepare' | 'beforeWebhooks' | 'main' | 'verify' | 'identified';

interface Scope {
  /** Defaults to `main`. */
  stage?: AdmissionStage;
  /** Skips the plugin unless true. An update without `prepare` and `verify` plugins takes a faster path. */
  when?: (call: Call) => boolean;
  /**
   * The kinds to run for, by name or by a predicate. A name includes other API views of the same objects, so
   * `names.Task` includes Pods. If unset, the plugin runs for all kinds, including custom resources.
   */
  kinds?: readonly (KindNames | ((kind: AnyKind) => boolean))[];
  /** If unset, the plugin runs for all subresources, because even a status update can change annotations. */
  subresources?: readonly string[];
  exceptSubresources?: readonly string[];
}

/** Without a verb, a plugin runs for creates and updates. `run` may change `object`, add warnings or throw. */
export type AdmissionPlugin = Scope &
  (
    | { verb?: undefined; run: (call: Call, object: AnyObject, old: AnyObject | undefined) => unknown }
    | { verb: 'create' | 'delete'; run: (call: Call, object: AnyObject) => unknown }
    | { verb: 'update'; run: (call: Call, object: AnyObject, old: AnyObject) => unknown }
  );

/** Stands for the object itself in a list of subresources. */
export const mainResource = '';

const main = [mainResource];
const { Task, Job, Namespace, Secret, ConfigMap, Queue, Workflow, Ingress } = names;
const { PersistentVolumeClaim: Claim, CertificateSigningRequest: SigningRequest } = names;
const withTemplate = kindsWith(({ template }) => template);
const withTemplateExceptTasks = kindsWith(({ template }) => template && template.type !== 'Task');
const isPod = ({ group, plural }: AnyKind): boolean =>
  group === names.Pod.group && plural === names.Pod.plural;
const isRbac = ({ group }: AnyKind): boolean => group === names.Role.group;

/** A plugin that selects its kinds itself, such as `admitSecretUse`, has no `kinds` in this table. */
export const admissionPlugins: readonly AdmissionPlugin[] = [
  { run: admitPodOnlyFields, stage: 'prepare', kinds: [Task], verb: 'create' },
  { run: awaitTaskReferences, stage: 'prepare', kinds: [Task], verb: 'create' },
  { run: awaitOwner, stage: 'prepare', kinds: submittedKinds, verb: 'create' },
  { run: awaitTemplates, stage: 'prepare', kinds: [Workflow], verb: 'create' },
  { run: keepPinnedDigests, stage: 'prepare', kinds: [Task], verb: 'update', when: needsImageCheck },
  // Webhooks see a Task as a Pod, and may depend on its service account.
  { run: defaultServiceAccount, stage: 'beforeWebhooks', kinds: [Task], verb: 'create' },

  { run: admitWriteByNode },
  { run: admitWireguardAddress, kinds: [names.Node] },
  { run: admitIntegerRanges, kinds: [hasMessage] },
  { run: admitCredentialRecord, kinds: [ConfigMap] },
  { run: admitSchedulerProfiles, kinds: [ConfigMap] },
  { run: admitTenantLimits, subresources: main },
  { run: admitOwners, subresources: main },
  { run: recordSubmitter, kinds: submittedKinds },
  { run: admitPolicyChanges, kinds: [...withTemplate, names.Reservation], subresources: main },
  { run: admitWorkflowTemplate, kinds: [names.WorkflowTemplate], subresources: main },
  // `admitWorkflow` copies the WorkflowTemplates into the Workflow. It comes first, as the checks below read them.
  { run: admitWorkflow, kinds: [Workflow], verb: 'create', subresources: main },
  { run: admitScheduledRun, kinds: [Workflow], verb: 'create', subresources: main },
  { run: admitWorkflowSchedule, kinds: [names.CronWorkflow, names.Backfill], subresources: main },
  { run: admitQueue, kinds: withTemplate, subresources: main },
  { run: admitQueueParent, kinds: [Queue], subresources: main },
  { run: admitPinnedRevisions, kinds: withTemplate, subresources: main },
  { run: admitImages, kinds: withTemplate, subresources: main },
  { run: admitPodTemplate, kinds: withTemplate, subresources: main },
  { run: admitTaskTimeLimit, kinds: [Task], verb: 'create' },
  { run: admitTemplateTimeLimits, kinds: withTemplateExceptTasks, subresources: main },
  { run: admitTimeLimitChange, kinds: [Task, Job, names.BatchJob], verb: 'update', subresources: main },
  { run: admitWorkloadStatus, kinds: kindsWith(ownsJob), verb: 'update', subresources: ['status'] },
  { run: warnOfResourceNames, subresources: main },
  { run: warnOfLikelyMistakes, subresources: main },
  { run: admitClaimSize, kinds: [Claim], verb: 'update', subresources: main },
  { run: admitClaimTemplateSizes, kinds: [Job, names.StatefulSet], verb: 'update', subresources: main },
  { run: admitDeploymentAnnotations, kinds: kindsWith(({ workload }) => workload) },
  { run: admitSurplusClass },
  { run: admitPriority, kinds: [...withTemplate, names.Reservation, names.ControllerRevision] },
  { run: preserveNamespaceFinalizer, kinds: [Namespace] },
  { run: warnOfDataLoss, kinds: [names.CustomResourceDefinition], verb: 'update' },
  { run: admitGrants, kinds: [isRbac] },
  { run: admitParamKind, kinds: [names.MutatingAdmissionPolicy, names.ValidatingAdmissionPolicy] },
  {
    run: admitParamRef,
    kinds: [names.MutatingAdmissionPolicyBinding, names.ValidatingAdmissionPolicyBinding],
  },
  { run: admitQueue, kinds: [Task], subresources: ['ephemeralcontainers'] },
  { run: admitNamespacePolicy, kinds: [Namespace], subresources: main },
  { run: admitHostAccess, kinds: [Job] },
  { run: admitHostPorts, kinds: [names.Service] },
  { run: admitSecurity, kinds: withTemplate, subresources: [mainResource, 'ephemeralcontainers'] },
  { run: admitPod, kinds: [isPod], verb: 'create' },
  { run: admitNewTask, kinds: [Task], verb: 'create' },
  { run: admitRuntimeClass, kinds: [Task], verb: 'create' },
  { run: admitDebugContainers, kinds: [Task], verb: 'update', subresources: ['ephemeralcontainers'] },
  { run: warnOfRuntimeClass, kinds: withTemplateExceptTasks, subresources: main },
  { run: admitStoredImages, kinds: [Task], exceptSubresources: ['status'] },
  { run: admitBuilder, kinds: [Task] },
  { run: taintNewNode, kinds: [names.Node], verb: 'create' },
  { run: admitDeviceAdminAccess, kinds: [names.ResourceClaim, names.ResourceClaimTemplate] },
  { run: admitSigningRequest, kinds: [SigningRequest], verb: 'create' },
  { run: admitRequestChange, kinds: [SigningRequest], verb: 'update' },
  { run: populateServiceAccountSecret, kinds: [Secret], verb: 'update' },
  { run: admitBootstrapToken, kinds: [Secret] },
  { run: admitVolumeKey, kinds: [Secret] },
  { run: admitCloudPool, kinds: [names.NodePool] },
  { run: admitClaim, kinds: [Claim], verb: 'create' },
  { run: admitClaimHold, kinds: [Claim] },
  { run: recordPhaseTransition, kinds: [names.PersistentVolume], verb: 'update', subresources: ['status'] },
  { run: admitIngress, kinds: [Ingress], verb: 'create' },
  { run: admitFleetDeployment, kinds: [names.FleetDeployment], subresources: main },
  { run: admitSecretUse },
  { run: admitBackupUse, kinds: [names.VolumeBackup, names.VolumeBackupSchedule, names.VolumeRestore] },
  { run: admitBackupFinalizer, kinds: [names.VolumeBackup], verb: 'update' },
  { run: admitNodeCommands, kinds: [names.NodeMaintenance, names.NodeHealthCheck] },
  { run: recordIngressHosts, kinds: [Ingress] },
  { run: recordRouteHosts, kinds: kindsWith(isRoute) },
  { run: admitTrustedProxies, kinds: [names.IngressClass, names.Gateway] },
  { run: warnOfIngress, kinds: [Ingress], subresources: main },
  { run: warnOfIngressClass, kinds: [names.IngressClass], subresources: main },
  { run: admitLimits, kinds: [Task, Claim], verb: 'create' },
  { run: admitResizeLimits, kinds: [Task], subresources: ['resize'] },
  { run: warnOfOversizedWork, kinds: [Task], verb: 'create' },
  { run: warnOfOversizedWork, kinds: withTemplateExceptTasks, subresources: main },
  { run: admitService, kinds: [names.Service], subresources: main },
  { run: admitPreviewEndpoints, kinds: [names.Endpoints, names.EndpointSlice] },
  { run: withholdParentValues, kinds: [names.Application], subresources: main },
  { run: admitQuotaGrowth, verb: 'update', exceptSubresources: ['status'] },
  // The size of a local snapshot is known only when the controller writes it to the status.
  { run: admitQuotaGrowth, kinds: [names.VolumeSnapshot], verb: 'update', subresources: ['status'] },

  { run: verifyWorkflow, stage: 'verify', kinds: [Workflow], subresources: main },
  { run: verifyWorkflowTemplate, stage: 'verify', kinds: [names.WorkflowTemplate], subresources: main },
  { run: verifyCronWorkflow, stage: 'verify', kinds: [names.CronWorkflow], subresources: main },
  { run: admitSignedImages, stage: 'verify', kinds: withTemplate, when: needsImageCheck },
  { run: populateServiceAccountSecret, stage: 'identified', kinds: [Secret], verb: 'create' },

  { run: admitDeletionByNode, verb: 'delete' },
  { run: admitNamespaceCleanup, verb: 'delete' },
  { run: guardCredentialRecord, kinds: [ConfigMap], verb: 'delete' },
  { run: admitVolumeKeyDeletion, kinds: [Secret], verb: 'delete' },
  { run: admitQueueDeletion, kinds: [Queue], verb: 'delete' },
  { run: admitNamespaceDeletion, kinds: [Namespace], verb: 'delete' },
];

/** `admitWorkflow` copies templates from the cache, which must show one that was just applied. */
function awaitTemplates({ backend }: Call): Promise<unknown> {
  return backend.cache.waitUntilCurrent();
}

/** Limits the work that a tenant's objects can cause in shared processes, for each object and each namespace. */
function admitTenantLimits({ user, served, backend, audit }: Call, object: AnyObject, old?: AnyObject): void {
  if (!isTenant(user, backend.grants)) return;
  admitComplexity(served.kind, object, old);
  backend.totals.admit(served.kind, { object, old, dryRun: audit.dryRun });
}

function admitQuotaGrowth({ backend, served }: Call, object: AnyObject, old: AnyObject): void {
  backend.quotas.checkGrowth({ kind: served.kind, object }, old);
}
