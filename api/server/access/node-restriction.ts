/**
 * The equivalent of the Kubernetes NodeRestriction admission plugin. A node agent may access only its own
 * Node, Lease and Events, and the tasks bound to its node. It may also read the namespaces, ConfigMaps,
 * Secrets and PersistentVolumes that those tasks reference. A stolen node credential therefore compromises only
 * that node's tasks.
 */

import { isDeepStrictEqual } from 'node:util';
import { kubernetesSigners, nodeUserPrefix } from '../../kinds/certificates/signers.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import type { Event } from '../../kinds/history/event.ts';
import { nodeLeaseNamespace } from '../../kinds/names.ts';
import { gpuLabels } from '../../kinds/nodes/gpus.ts';
import { cpuPolicyLabel, regionLabel, renamedLabels, zoneLabel } from '../../kinds/nodes/node-labels.ts';
import { volumeKeyField, volumeKeyType } from '../../kinds/storage/encrypted-volume.ts';
import type { PersistentVolume } from '../../kinds/storage/persistent-volume.ts';
import {
  dataMissingAnnotation,
  hasDataAnnotation,
  mountErrorAnnotation,
  nodeOfVolume,
  unconfirmedAnnotation,
} from '../../kinds/storage/volume-names.ts';
import {
  reportedSizeAnnotations,
  usedBytesAnnotation,
  usedInodesAnnotation,
} from '../../kinds/storage/volume-size.ts';
import { serviceSigner } from '../../kinds/tasks/service-identity.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isAdmin, nodeNameOf, type User } from '../user.ts';
import type { Verb } from './authorize.ts';

export interface Change {
  verb: Verb;
  subresource?: string;
  /** The new object to be stored. Unset for get and delete. */
  object?: AnyObject;
  /** The currently stored object. Unset for create. */
  old?: AnyObject;
  /**
   * Returns whether any task on the given node references the requested object. This field is a function, so
   * that the lookup runs only when it is needed.
   */
  isReferenced?: (node: string) => boolean;
  /** For a write to a Secret, returns the encrypted volume whose key it holds. */
  volumeOfKey?: () => PersistentVolume | undefined;
}

/**
 * The labels that a node agent may change on its own Node; they describe the machine. Only operators may
 * change other labels.
 */
const ownLabels = new Set([
  'kubernetes.io/hostname',
  'kubernetes.io/os',
  'kubernetes.io/arch',
  'node.kubernetes.io/instance-type',
  zoneLabel,
  regionLabel,
  ...Object.keys(renamedLabels),
  cpuPolicyLabel,
  ...Object.values(gpuLabels),
]);
/** Label prefixes that are used for trust or isolation decisions. A node agent may never set them. */
const restrictedPrefixes = ['node-restriction.kubernetes.io/', 'node-role.kubernetes.io/'];

/** Matches the keys that CSI drivers conventionally use, such as `topology.ebs.csi.aws.com/zone`. */
const isCsiTopologyKey = (key: string): boolean => /^topology\.[^/]+\//.test(key);

const eventVerbs: readonly Verb[] = ['get', 'create', 'update', 'patch'];

/**
 * Returns the reason to deny a node's request, or undefined if the request is allowed or the user is not a
 * node.
 */
export function nodeDenialReason(user: User, kind: AnyKind, change: Change): string | undefined {
  const node = nodeNameOf(user);
  if (node === undefined || isAdmin(user)) return undefined;
  const resource = `${kind.group}/${kind.plural}`;
  if (resource === '/secrets' && change.verb !== 'get') return volumeKeyDenialReason(node, change);
  switch (resource) {
    case 'gantry.dev/tasks':
      return taskDenialReason(node, change);
    case 'gantry.dev/jobs':
      return change.verb === 'create' && change.subresource === 'demand'
        ? undefined
        : 'a node may not read or modify jobs; it may only create the subresource jobs/demand, which asks for a job to be scaled up when traffic arrives';
    case '/persistentvolumes':
      return isUsageReport(node, change) ? undefined : volumeDenialReason(node, change);
    case '/persistentvolumeclaims':
      return claimDenialReason(node, change);
    case 'storage.k8s.io/csidrivers':
      return change.verb === 'get' ? undefined : 'a node has read-only access to csidrivers';
    case 'storage.k8s.io/csinodes':
      return (change.object ?? change.old)?.metadata.name === node
        ? undefined
        : 'a node may only access its own CSINode';
    case 'storage.k8s.io/volumeattachments':
      return change.verb === 'get' && change.old && boundTo(change.old) === node
        ? undefined
        : 'a node may only read its own VolumeAttachments';
    case '/nodes':
      return nodeObjectDenialReason(node, change);
    case 'coordination.k8s.io/leases':
      return leaseDenialReason(node, change);
    case '/configmaps':
    case '/secrets':
    case 'gantry.dev/uploads':
      return change.verb === 'get' && change.isReferenced?.(node)
        ? undefined
        : `a node may only read ${kind.plural} that are referenced by tasks bound to it`;
    case '/namespaces':
      return change.verb === 'get' && change.isReferenced?.(node)
        ? undefined
        : 'a node may only read the Namespace objects of kube-system and of the tasks bound to it';
    case '/services':
    case 'discovery.k8s.io/endpointslices':
    case 'networking.k8s.io/networkpolicies':
      return ['get', 'list', 'watch'].includes(change.verb)
        ? undefined
        : `a node has read-only access to ${kind.plural}`;
    case 'certificates.k8s.io/certificatesigningrequests':
      return csrDenialReason(node, change);
    case '/events':
      return eventDenialReason(node, change);
    default:
      return `a node may not access ${kind.plural}`;
  }
}

/**
 * Allows a node to access only the Events that it recorded itself. It may read and update them as well as
 * create them, because it increments an Event's `count` when the event recurs.
 */
function eventDenialReason(node: string, { verb, old }: Change): string | undefined {
  if (!eventVerbs.includes(verb)) return 'a node may only get, create, update or patch events';
  return !old || (old as Event).source?.host === node
    ? undefined
    : 'a node may only read and change events whose source.host is its own name';
}

/** admission/volume-keys.ts decides when a key may be deleted. */
function volumeKeyDenialReason(node: string, { verb, object, volumeOfKey }: Change): string | undefined {
  const volume = volumeOfKey?.();
  const { finalizers = [], ownerReferences = [] } = object?.metadata ?? {};
  const isPlainKey =
    object?.['type'] === volumeKeyType &&
    Object.keys(object['data'] ?? {}).join() === volumeKeyField &&
    finalizers.length + ownerReferences.length === 0;
  return volume && nodeOfVolume(volume) === node && (verb === 'delete' || (verb === 'create' && isPlainKey))
    ? undefined
    : 'a node may only read secrets that are referenced by tasks bound to it, and create and delete the keys of its encrypted volumes';
}

function taskDenialReason(node: string, { verb, object, old, subresource }: Change): string | undefined {
  const touched = [old, object].filter((task) => task !== undefined);
  if (touched.length === 0 || touched.some((task) => boundTo(task) !== node))
    return 'the task is not bound to this node';
  if (
    (verb === 'update' || verb === 'patch') &&
    subresource !== 'status' &&
    !onlyFinalizersDiffer(object, old)
  )
    return 'a node may only change the status and the finalizers of its tasks';
  if (verb === 'create') return 'a node may not create tasks';
  return undefined;
}

/**
 * Returns the reason to deny a node's access to a CertificateSigningRequest, or undefined if the access is
 * allowed. A node may create requests only for the signers of node certificates and task certificates. It may
 * read only its own requests. The approver checks separately whether the node may obtain the requested
 * identity.
 */
function csrDenialReason(node: string, { verb, object, old }: Change): string | undefined {
  const { nodeClient, nodeServer } = kubernetesSigners;
  const isForNodes = [nodeClient, nodeServer, serviceSigner].some(
    (signer) => signer === object?.spec?.['signerName'],
  );
  if (verb === 'create' && isForNodes) return undefined;
  if (verb === 'get' && old?.spec?.['username'] === `${nodeUserPrefix}${node}`) return undefined;
  return 'a node may only request certificates for itself and its tasks, and read its own requests';
}

/** Reports whether a node only writes the usage of a CSI volume that one of its tasks mounts. */
function isUsageReport(node: string, { verb, subresource, object, old, isReferenced }: Change): boolean {
  const withoutUsage = (volume?: AnyObject): unknown[] => {
    const {
      [usedBytesAnnotation]: _bytes,
      [usedInodesAnnotation]: _inodes,
      ...annotations
    } = volume?.metadata.annotations ?? {};
    const { labels, finalizers, ownerReferences } = volume?.metadata ?? {};
    return [annotations, labels, finalizers, ownerReferences, volume?.spec];
  };
  const isCsiPatch = verb === 'patch' && subresource === undefined && old?.spec?.['csi'] !== undefined;
  return isCsiPatch && isDeepStrictEqual(withoutUsage(object), withoutUsage(old)) && !!isReferenced?.(node);
}

function claimDenialReason(
  node: string,
  { verb, subresource, object, old, isReferenced }: Change,
): string | undefined {
  if (!isReferenced?.(node)) return 'a node may only access the claims of the CSI volumes that its tasks use';
  const withoutExpansion = (claim?: AnyObject): unknown => {
    const {
      capacity: _capacity,
      conditions: _conditions,
      allocatedResourceStatuses: _progress,
      ...rest
    } = claim?.status ?? {};
    return rest;
  };
  const isExpansion =
    subresource === 'status' && isDeepStrictEqual(withoutExpansion(object), withoutExpansion(old));
  return verb === 'get' || isExpansion
    ? undefined
    : "a node may only report an expansion in a claim's status";
}

function volumeDenialReason(
  node: string,
  { verb, object, old, subresource, isReferenced }: Change,
): string | undefined {
  if (verb === 'get' && isReferenced?.(node)) return undefined;
  const touched = [old, object].filter((volume) => volume !== undefined);
  const own = touched.every((volume) => nodeOfVolume(volume as PersistentVolume) === node);
  if (!own || touched.length === 0)
    return 'a node may only change PersistentVolumes that are located on that node, and read those that its tasks use';
  const [next, previous] = [object, old].map(withoutDataAnnotations);
  if (verb !== 'patch' || (subresource === undefined && onlyFinalizersDiffer(next, previous)))
    return undefined;
  return `a node may only change the finalizers and the annotations ${reportedAnnotations.join(', ')} of its PersistentVolumes`;
}

const reportedAnnotations = [
  hasDataAnnotation,
  dataMissingAnnotation,
  mountErrorAnnotation,
  unconfirmedAnnotation,
  ...reportedSizeAnnotations,
];

function withoutDataAnnotations(volume?: AnyObject): AnyObject | undefined {
  const annotations = Object.fromEntries(
    Object.entries(volume?.metadata.annotations ?? {}).filter(
      ([name]) => !reportedAnnotations.includes(name),
    ),
  );
  return volume && { ...volume, metadata: { ...volume.metadata, annotations } };
}

function boundTo(task: AnyObject): unknown {
  return task.spec?.['nodeName'];
}

function onlyFinalizersDiffer(object?: AnyObject, old?: AnyObject): boolean {
  const rest = (task?: AnyObject): string => {
    if (!task) return '';
    const { finalizers: _finalizers, ...metadata } = task.metadata;
    return JSON.stringify([metadata.labels, metadata.annotations, metadata.ownerReferences, task.spec]);
  };
  return rest(object) === rest(old);
}

function nodeObjectDenialReason(
  node: string,
  { verb, object, old, subresource }: Change,
): string | undefined {
  const name = (object ?? old)?.metadata.name;
  if (name !== node || (old && old.metadata.name !== node))
    return 'a node may only access its own Node object';
  if (verb === 'delete' || verb === 'deletecollection')
    return 'a node may not use its own credentials to delete its Node object';
  if (object === undefined || subresource === 'status') return undefined;
  // Forbid changes to ownerReferences. A node could otherwise use them to make the garbage collector delete
  // its Node object, and then register again with different labels.
  if (!isDeepStrictEqual(object.metadata.ownerReferences ?? [], old?.metadata.ownerReferences ?? []))
    return 'a node may not change its own metadata.ownerReferences';
  return labelDenialReason(object, old) ?? (old ? specDenialReason(object, old) : undefined);
}

/**
 * Returns the reason to deny a node agent's change to its Node's labels, or undefined if the change is
 * allowed. When the agent creates the Node, it may set any label (`--labels`) that has no restricted prefix.
 * Afterwards it may change only the labels listed in `ownLabels`, and add the topology labels of CSI drivers.
 */
function labelDenialReason(object: AnyObject, old?: AnyObject): string | undefined {
  const [next, previous] = [object.metadata.labels ?? {}, old?.metadata.labels ?? {}];
  const changed = [...new Set([...Object.keys(next), ...Object.keys(previous)])].filter(
    (key) => next[key] !== previous[key],
  );
  const refused = changed.find(
    (key) =>
      restrictedPrefixes.some((prefix) => key.startsWith(prefix)) ||
      (old !== undefined && !ownLabels.has(key) && !(isCsiTopologyKey(key) && previous[key] === undefined)),
  );
  return refused === undefined ? undefined : `a node may not set the label ${refused}`;
}

/**
 * Returns the reason to deny a change to a Node's spec. A node may add taints, but may not remove taints or
 * uncordon itself. It may set its pod CIDR only once, because other nodes derive their routes from it.
 */
function specDenialReason(object: AnyObject, old: AnyObject): string | undefined {
  const { taints: next = [], ...spec } = object.spec ?? {};
  const { taints: previous = [], ...oldSpec } = old.spec ?? {};
  if (oldSpec['podCIDR'] === undefined) for (const range of ['podCIDR', 'podCIDRs']) delete spec[range];
  const kept = new Set((next as unknown[]).map((taint) => JSON.stringify(taint)));
  const keepsAll = (previous as unknown[]).every((taint) => kept.has(JSON.stringify(taint)));
  return keepsAll && isDeepStrictEqual(spec, oldSpec)
    ? undefined
    : 'a node may not change its own spec, for example to remove taints or to uncordon itself';
}

function leaseDenialReason(node: string, { object, old }: Change): string | undefined {
  const touched = [old, object].filter((lease) => lease !== undefined);
  const own = touched.every(
    ({ metadata }) => metadata.name === node && metadata.namespace === nodeLeaseNamespace,
  );
  return own && touched.length > 0 ? undefined : 'a node may only access its own Lease';
}
