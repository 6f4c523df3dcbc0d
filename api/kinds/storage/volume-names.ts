/** What is written in objects about volumes that live on nodes: names and marks that clients need without the schemas. */
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { hostnameLabel } from '../names.ts';
import type { NodeSelectorTerm } from '../tasks/task-affinity.ts';

/** StorageClass.provisioner of volumes that are directories of nodes, made where their first task goes. */
export const localProvisioner = 'gantry.dev/local';
/** The class of that provisioner which every cluster has, its default. */
export const localClassName = 'local';
/** Annotation of the StorageClass that claims without one get: "true". */
export const defaultClassAnnotation = 'storageclass.kubernetes.io/is-default-class';
/** Annotation of a volume: who made it. */
export const provisionedByAnnotation = 'pv.kubernetes.io/provisioned-by';

/** metadata.finalizers entries. A claim stays while a task uses it, a volume while it is bound to a claim. */
export const claimProtection = 'kubernetes.io/pvc-protection';
export const volumeProtection = 'kubernetes.io/pv-protection';
/** A volume stays until its node's agent has removed what is in it. */
export const localVolumeFinalizer = 'gantry.dev/local-volume';

interface VolumeAffinity {
  required?: { nodeSelectorTerms: NodeSelectorTerm[] };
}

/** Annotation of a volume whose directory its node has made: "true". Without it, the next task may make it. */
export const hasDataAnnotation = 'gantry.dev/has-data';

/** Annotation of a volume whose directory its node has made and no longer finds: "true". Its claim is Lost. */
export const dataMissingAnnotation = 'gantry.dev/data-missing';

/** That a volume is on this node and no other. */
export function affinityTo(node: string): VolumeAffinity {
  const requirement = { key: hostnameLabel, operator: 'In' as const, values: [node] };
  return { required: { nodeSelectorTerms: [{ matchExpressions: [requirement] }] } };
}

/** The one node a volume is on; undefined when its affinity says anything else. */
export function nodeOfVolume({ spec }: { spec: { nodeAffinity?: VolumeAffinity } }): string | undefined {
  const terms = spec.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const [{ matchExpressions = [], matchFields = [] } = {}] = terms;
  const [{ key, operator, values = [] } = { key: '', operator: '' }] = matchExpressions;
  const isOne = terms.length === 1 && matchExpressions.length === 1 && matchFields.length === 0;
  return isOne && key === hostnameLabel && operator === 'In' && values.length === 1 ? values[0] : undefined;
}

/** Whether the space it takes is set aside on its node's disk. */
export function isProvisioned({ metadata }: { metadata: ObjectMeta }): boolean {
  return metadata.annotations?.[provisionedByAnnotation] === localProvisioner;
}

/** Whether its node has made its directory: one that is not there then is lost. */
export function hasData({ metadata }: { metadata: ObjectMeta }): boolean {
  return metadata.annotations?.[hasDataAnnotation] === 'true';
}

export function isDataMissing(volume: { metadata: ObjectMeta }): boolean {
  return hasData(volume) && volume.metadata.annotations?.[dataMissingAnnotation] === 'true';
}

interface PlacedVolume {
  metadata: ObjectMeta;
  spec: { nodeAffinity?: VolumeAffinity; claimRef?: { namespace?: string; name?: string; uid?: string } };
  status?: { phase?: string };
}

/**
 * The node whose machine must be kept for this volume: the volume is bound, or was, and has not been deleted.
 * Undefined for a volume that was never used.
 */
export function nodeWithDataOf(volume: PlacedVolume): string | undefined {
  const { metadata, spec, status } = volume;
  if (metadata.deletionTimestamp !== undefined && status?.phase !== 'Bound') return undefined;
  return spec.claimRef?.uid !== undefined || hasData(volume) ? nodeOfVolume(volume) : undefined;
}

/** `pvc-1 (claim default/data)`, for messages. */
export function volumeWithClaim({ metadata, spec: { claimRef }, status }: PlacedVolume): string {
  if (!claimRef) return metadata.name;
  const claim = `claim ${claimRef.namespace}/${claimRef.name}`;
  return `${metadata.name} (${status?.phase === 'Released' ? `retained from ${claim}` : claim})`;
}

/** What the spec of a claim asks for that a new directory of a node is not; undefined: nothing. */
export function wantsMore({
  spec,
}: {
  spec: { dataSource?: unknown; dataSourceRef?: unknown; volumeMode: string };
}): string | undefined {
  if ((spec.dataSource ?? spec.dataSourceRef) !== undefined)
    return 'wants data in its volume, and new ones are empty';
  return spec.volumeMode === 'Block' ? 'wants a block device, and nodes give none' : undefined;
}
