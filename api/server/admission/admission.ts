/**
 * Built-in admission: checks that depend on the requesting user or on other objects, not only on the object
 * itself. Runs after validation, for every write of every kind.
 */

import { copyJson } from '../../../lib/json.ts';
import { publicNamespace } from '../../kinds/access/cluster-info.ts';
import {
  defaultAccount,
  defaultNamespace,
  names,
  namespaceFinalizer,
  nodeLeaseNamespace,
  systemNamespace,
} from '../../kinds/names.ts';
import type { ServiceAccount } from '../../kinds/resources.ts';
import type { Volume } from '../../kinds/tasks/task-volumes.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import { isReferencedFrom, referenceTo } from '../access/node-references.ts';
import { nodeDenialReason } from '../access/node-restriction.ts';
import { isTenant } from '../access/tenants.ts';
import { type Call, forbiddenToNode } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';
import { admitBackupFinalizer } from './backup-finalizer.ts';
import { admitBackupUse } from './backup-use.ts';
import { admitBootstrapToken } from './bootstrap-token.ts';
import { admitClaimHold } from './claim-hold.ts';
import { admitClaimSize } from './claim-size.ts';
import { admitCredentialRecord, guardCredentialRecord } from './credential-records.ts';
import { admitClaim, admitIngress } from './default-class.ts';
import { warnOfDataLoss } from './definition-changes.ts';
import { admitDeploymentAnnotations } from './deployment-annotations.ts';
import { admitGrants } from './escalation.ts';
import { admitFleetDeployment } from './fleet-deployments.ts';
import { admitHostClaims } from './host-claims.ts';
import { admitImages } from './image-names.ts';
import { warnOfIngressAnnotations } from './ingress-annotations.ts';
import { warnOfLikelyMistakes } from './likely-mistakes.ts';
import { admitLimits, admitResizeLimits } from './limit-ranges.ts';
import { admitNodeCommands, kindsWithNodeCommands } from './node-commands.ts';
import { admitComplexity } from './object-complexity.ts';
import { admitOwners } from './owner-admission.ts';
import { admitPinnedRevisions } from './pinned-revisions.ts';
import { admitPod } from './pod-defaults.ts';
import { admitSecurity } from './pod-security.ts';
import { admitPodTemplate } from './pod-templates.ts';
import { admitPriority } from './priority-use.ts';
import { admitQueueDeletion, admitQueueParent } from './queue-parent.ts';
import { admitQueue } from './queue-use.ts';
import { warnOfResourceNames } from './resource-names.ts';
import { admitRuntimeClass } from './runtime-class.ts';
import { admitSecretUse } from './secret-use.ts';
import { populateServiceAccountSecret } from './service-account-secrets.ts';
import { admitService } from './service-address.ts';
import { admitRequestChange, admitSigningRequest } from './signing-requests.ts';
import { admitStoredImages } from './stored-images.ts';
import { admitSurplusClass } from './surplus-class.ts';
import { assignPriority } from './task-priority.ts';
import { admitWorkflowSchedule } from './workflow-schedules.ts';
import { admitWorkflow } from './workflow-templates.ts';

/** The kinds that LimitRanges apply to. */
const limited = [names.Task, names.PersistentVolumeClaim].map(kindId);

/**
 * Runs the built-in admission checks on a write, and may set default values on a new object. Throws ApiError
 * Forbidden or Invalid.
 */
export function admit(call: Call, object: AnyObject, old?: AnyObject): void {
  const { user, served, verb, path } = call;
  const id = kindId(served.kind);
  const refusal = nodeDenialReason(user, served.kind, {
    verb,
    object,
    ...(old ? { old } : {}),
    ...(path.subresource === undefined ? {} : { subresource: path.subresource }),
    isReferenced: (node) => isReferencedFrom(call.backend, node, referenceTo(served.kind, object)),
  });
  if (refusal) throw forbiddenToNode(call, refusal);
  admitCredentialRecord(call, object);
  if (path.subresource === undefined) {
    if (isTenant(user, call.backend.grants)) {
      admitComplexity(served.kind, object, old);
      call.backend.totals.admit(served.kind, { object, old, dryRun: call.audit.dryRun });
    }
    admitOwners(call, object, old);
    admitWorkflow(call, object, old);
    admitWorkflowSchedule(call, object, old);
    admitQueue(call, object, old);
    admitQueueParent(call, object, old);
    admitPinnedRevisions(call, object, old);
    admitImages(call, object, old);
    admitPodTemplate(call, object, old);
    warnOfResourceNames(call, object, old);
    warnOfLikelyMistakes(call, object, old);
    if (old) admitClaimSize(call, object, old);
  }
  admitDeploymentAnnotations(call, object, old);
  admitSurplusClass(call, object, old);
  admitPriority(call, object, old);
  if (id === kindId(names.Namespace)) preserveNamespaceFinalizer(call, object, old);
  if (old && id === kindId(names.CustomResourceDefinition)) warnOfDataLoss(call, object, old);
  if (served.kind.group === names.Role.group) admitGrants(call, object, old);
  if (path.subresource === 'ephemeralcontainers') admitQueue(call, object, old);
  if (path.subresource === undefined || path.subresource === 'ephemeralcontainers')
    admitSecurity(call, object, old);
  if (!old && served.kind.plural === names.Pod.plural && served.kind.group === names.Pod.group)
    admitPod(call, object);
  if (!old && id === kindId(names.Task)) admitTask(call, object);
  admitRuntimeClass(call, object, old);
  if (path.subresource !== 'status' && id === kindId(names.Task))
    admitStoredImages(call.backend.cache, object, old);
  if (id === kindId(names.CertificateSigningRequest)) {
    if (old) admitRequestChange(call, object, old);
    else admitSigningRequest(call, object);
  }
  if (old && id === kindId(names.Secret)) populateServiceAccountSecret(call, object);
  if (id === kindId(names.Secret)) admitBootstrapToken(call, object);
  if (!old && id === kindId(names.PersistentVolumeClaim)) admitClaim(call, object);
  if (id === kindId(names.PersistentVolumeClaim)) admitClaimHold(call, object, old);
  if (!old && id === kindId(names.Ingress)) admitIngress(call, object);
  if (id === kindId(names.FleetDeployment)) admitFleetDeployment(call, object, old);
  admitSecretUse(call, object, old);
  admitBackupUse(call, object, old);
  if (old && id === kindId(names.VolumeBackup)) admitBackupFinalizer(call, object, old);
  if (kindsWithNodeCommands.includes(id)) admitNodeCommands(call, object, old);
  admitHostClaims(call, object, old);
  warnOfIngressAnnotations(call, object);
  if (!old && limited.includes(id)) admitLimits(call, object);
  if (path.subresource === 'resize') admitResizeLimits(call, object);
  if (path.subresource === undefined && id === kindId(names.Service)) admitService(call, object, old);
  // The size of a local snapshot is known only when the controller writes it to the status.
  if (old && (path.subresource !== 'status' || id === kindId(names.VolumeSnapshot)))
    call.backend.quotas.checkGrowth({ kind: served.kind, object }, old);
}

/**
 * Puts the finalizer of a Namespace back if a user other than Gantry's controllers removes it. Without the
 * finalizer, the namespace could be deleted before its objects, which would then reappear in a new namespace
 * of the same name.
 */
function preserveNamespaceFinalizer({ user }: Call, { metadata }: AnyObject, old?: AnyObject): void {
  const { finalizers = [] } = metadata;
  const isHeld = old?.metadata.finalizers?.includes(namespaceFinalizer);
  if (isHeld && !finalizers.includes(namespaceFinalizer) && user.name !== componentNames.controllers)
    metadata.finalizers = [...finalizers, namespaceFinalizer];
}

const immortalNamespaces: readonly string[] = [
  defaultNamespace,
  systemNamespace,
  nodeLeaseNamespace,
  publicNamespace,
];

/**
 * Throws ApiError Forbidden if the object is protected from deletion. Built-in namespaces are always
 * protected. The ConfigMaps that decide which credentials the cluster accepts may be deleted only by cluster
 * administrators. A Queue is protected while it has children.
 */
export function admitDeletion(call: Call, object: AnyObject): void {
  guardCredentialRecord(call, object);
  admitQueueDeletion(call, object);
  const [{ kind }, { name }] = [call.served, object.metadata];
  if (kindId(kind) !== kindId(names.Namespace) || !immortalNamespaces.includes(name)) return;
  throw new ApiError(
    'Forbidden',
    `namespaces ${JSON.stringify(name)} is forbidden: this namespace may not be deleted`,
    {
      kind: kind.plural,
      name,
    },
  );
}

function refuseEphemeral({ served }: Call, { metadata, spec }: AnyObject): void {
  if (!(spec?.['ephemeralContainers'] as unknown[] | undefined)?.length) return;
  const message =
    'Forbidden: cannot be set on create; add ephemeral containers to a running task through the ephemeralcontainers subresource';
  throw invalidError(served.kind, metadata.name, [
    { field: 'spec.ephemeralContainers', message, reason: 'FieldValueForbidden' },
  ]);
}

/** A task that mounts a PersistentVolume by name could read the data of any namespace. */
function refuseDirectVolumes({ served }: Call, { metadata, spec }: AnyObject): void {
  const index = ((spec?.['volumes'] ?? []) as Volume[]).findIndex(({ persistentVolume }) => persistentVolume);
  if (index < 0 || metadata.namespace === systemNamespace) return;
  const message = `Forbidden: only tasks in ${systemNamespace} may mount a PersistentVolume by name; use persistentVolumeClaim`;
  throw invalidError(served.kind, metadata.name, [
    { field: `spec.volumes[${index}].persistentVolume`, message, reason: 'FieldValueForbidden' },
  ]);
}

function admitTask(call: Call, task: AnyObject): void {
  const { served } = call;
  refuseEphemeral(call, task);
  const spec = (task.spec ??= {});
  for (const field of ['nodeName', 'devices', 'claimPaths', 'claimVolumes', 'unit', 'lent']) {
    if (spec[field] === undefined || (field === 'nodeName' && mayBind(call, task))) continue;
    throw invalidError(served.kind, task.metadata.name, [
      {
        field: `spec.${field}`,
        message: 'Forbidden: cannot be set on create; it is set when the task is bound to a node',
        reason: 'FieldValueForbidden',
      },
    ]);
  }
  refuseDirectVolumes(call, task);
  assignPriority(call, task);
  admitAccount(call, task);
}

function mayBind({ user, backend }: Call, { metadata }: AnyObject): boolean {
  const { group, plural: resource } = names.Task;
  const requested = {
    verb: 'create',
    group,
    resource,
    subresource: 'binding',
    namespace: metadata.namespace ?? '',
  };
  return authorize({ user, ...requested }, backend.grants).allowed;
}

function asAccount(object: AnyObject): Partial<ServiceAccount> {
  return object;
}

/** Defaults the task's `imagePullSecrets` and `automountServiceAccountToken` from its ServiceAccount. */
function admitAccount({ backend }: Call, { metadata, spec = {} }: AnyObject): void {
  const name = spec['serviceAccountName'];
  const key = `${metadata.namespace}/${name ?? defaultAccount}`;
  const account = backend.cache.kind(names.ServiceAccount).get(key)?.fact(asAccount) ?? {};
  const { automountServiceAccountToken: mounts, imagePullSecrets = [] } = account;
  const requested = spec['imagePullSecrets'] as unknown[] | undefined;
  if (!requested?.length && imagePullSecrets.length > 0)
    spec['imagePullSecrets'] = copyJson(imagePullSecrets);
  if (name !== undefined && mounts === false) spec['automountServiceAccountToken'] ??= false;
}
