/**
 * Admits changes to the size of a PersistentVolumeClaim, and of the claim templates of a Job or StatefulSet. A
 * request may grow if the claim's StorageClass allows expansion. It may be lowered only to withdraw an expansion that
 * has not happened, because volumes cannot shrink. If the claim has grown automatically beyond the size in a
 * manifest, applying that manifest gives a warning and keeps the larger size.
 */
import { forbidden } from '../../kinds/causes.ts';
import { claimNameOf } from '../../kinds/jobs/claim-names.ts';
import { names } from '../../kinds/names.ts';
import type { Job, PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../kinds/resources.ts';
import { provisionedByAnnotation } from '../../kinds/storage/volume-names.ts';
import { annotatedBytes, grownFromAnnotation, storageBytes } from '../../kinds/storage/volume-size.ts';
import type { StatefulSet } from '../../kinds/workloads/stateful-set.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { formatBytes } from '../../meta/quantity.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';
import { admitLimits } from './limit-ranges.ts';

const sizeField = 'spec.resources.requests.storage';

/** Checks a change of a claim's size. */
export function admitClaimSize(call: Call, object: AnyObject, stored: AnyObject): void {
  const [claim, old] = [object, stored] as [PersistentVolumeClaim, PersistentVolumeClaim];
  const { name } = claim.metadata;
  const [wanted, before] = [requestOf(claim), requestOf(old)];
  if (wanted === before) return;
  if (wanted < before) {
    const problem = whyNotLowered(call, old, wanted);
    if (problem === undefined) return;
    if (wanted < (annotatedBytes(old, grownFromAnnotation) ?? Number.POSITIVE_INFINITY))
      throw invalidError(call.served.kind, name, [forbidden(sizeField, problem)]);
    keepGrownSize(call, claim, old);
    return;
  }
  const problem = whyNotExpanded(call, old);
  if (problem !== undefined) {
    const { plural } = names.PersistentVolumeClaim;
    const message = `${plural} ${JSON.stringify(name)} is forbidden: ${problem}`;
    throw new ApiError('Forbidden', message, { kind: plural, name });
  }
  admitLimits(call, claim);
  // A user chose this size, so forget the automatic growth. A smaller size is then refused as an attempt to shrink.
  if (call.user.name !== componentNames.controllers && claim.metadata.annotations) {
    const { [grownFromAnnotation]: _from, ...annotations } = claim.metadata.annotations;
    claim.metadata.annotations = annotations;
  }
}

function keepGrownSize({ warnings }: Call, claim: PersistentVolumeClaim, old: PersistentVolumeClaim): void {
  const { storage = '' } = old.spec.resources.requests;
  const { resources } = claim.spec;
  warnings.push(
    `${sizeField}: the claim has grown automatically, so it keeps ${storage} instead of ${resources.requests['storage']}`,
  );
  claim.spec = { ...claim.spec, resources: { ...resources, requests: { ...resources.requests, storage } } };
  // Restore the annotation of automatic growth, which a manifest that replaces the whole claim lacks.
  const from = old.metadata.annotations?.[grownFromAnnotation] ?? '';
  claim.metadata.annotations = { ...claim.metadata.annotations, [grownFromAnnotation]: from };
}

/** Checks a change of size in the claim templates of a Job or StatefulSet, for each of its claims. */
export function admitClaimTemplateSizes(call: Call, object: AnyObject, old: AnyObject): void {
  // Skip the controllers, which only copy the claim templates of an admitted StatefulSet to its Job.
  if (call.user.name === componentNames.controllers) return;
  const { path, prefix, templates } = templatesOf(call, object);
  const before = Map.groupBy(templatesOf(call, old).templates, ({ metadata }) => metadata.name);
  const causes = templates.flatMap((template, at) => {
    const previous = before.get(template.metadata.name)?.[0];
    const wanted = requestOf(template);
    if (!previous || wanted === requestOf(previous)) return [];
    const start = claimNameOf(template.metadata.name, `${prefix}-`);
    for (const claim of numberedClaims(call, object.metadata.namespace ?? '', start)) {
      const problem = templateProblem(call, claim, { wanted, isLowered: wanted < requestOf(previous) });
      if (problem !== undefined)
        return [forbidden(`${path}[${at}].${sizeField}`, `claim ${claim.metadata.name}: ${problem}`)];
    }
    return [];
  });
  if (causes.length > 0) throw invalidError(call.served.kind, object.metadata.name, causes);
}

function templateProblem(
  call: Call,
  claim: PersistentVolumeClaim,
  { wanted, isLowered }: { wanted: number; isLowered: boolean },
): string | undefined {
  if (claim.status.phase !== 'Bound') return undefined;
  if (isLowered) return whyNotLowered(call, claim, wanted);
  return wanted > requestOf(claim) ? whyNotExpanded(call, claim) : undefined;
}

interface ClaimTemplates {
  path: string;
  /** The name that the workload's tasks share, without the index at its end. */
  prefix: string;
  templates: readonly { metadata: { name: string }; spec: PersistentVolumeClaim['spec'] }[];
}

function templatesOf({ served }: Call, object: AnyObject): ClaimTemplates {
  const { name } = object.metadata;
  if (kindId(served.kind) === kindId(names.StatefulSet)) {
    const { volumeClaimTemplates: templates = [] } = (object as unknown as StatefulSet).spec;
    return { path: 'spec.volumeClaimTemplates', prefix: name, templates };
  }
  const { name: prefix = name, volumeClaimTemplates: templates = [] } = (object as Job).spec.identity ?? {};
  return { path: 'spec.identity.volumeClaimTemplates', prefix, templates };
}

/** Returns the namespace's claims whose name is `start` followed by a number. */
function numberedClaims({ backend }: Call, namespace: string, start: string): PersistentVolumeClaim[] {
  const prefix = `${namespace}/${start}`;
  return [...backend.cache.kind(names.PersistentVolumeClaim).list({ namespace })]
    .filter(({ key }) => key.startsWith(prefix) && /^\d+$/.test(key.slice(prefix.length)))
    .map((each) => each.parse<PersistentVolumeClaim>());
}

function whyNotLowered(call: Call, claim: PersistentVolumeClaim, wanted: number): string | undefined {
  // The volume's own capacity grows before the claim's status does.
  const capacity = Math.max(
    storageBytes(claim.status.capacity),
    storageBytes(volumeOf(call, claim)?.spec.capacity),
  );
  return wanted >= capacity
    ? undefined
    : `${formatBytes(wanted)} is less than the volume's capacity of ${formatBytes(capacity)}, and a volume cannot shrink; request at least ${formatBytes(capacity)}, or copy the data to a smaller claim`;
}

function whyNotExpanded(call: Call, claim: PersistentVolumeClaim): string | undefined {
  const { storageClassName = '' } = claim.spec;
  const storageClass = call.backend.cache
    .kind(names.StorageClass)
    .get(storageClassName)
    ?.parse<StorageClass>();
  const rule =
    'only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize';
  if (!storageClass?.allowVolumeExpansion)
    return `${rule}; StorageClass ${JSON.stringify(storageClassName)} does not set allowVolumeExpansion`;
  const volume = volumeOf(call, claim);
  const isStatic = volume && !volume.spec.csi && !volume.metadata.annotations?.[provisionedByAnnotation];
  return isStatic ? `${rule}; no provisioner created volume ${volume.metadata.name}` : undefined;
}

function volumeOf({ backend }: Call, { spec }: PersistentVolumeClaim): PersistentVolume | undefined {
  return backend.cache
    .kind(names.PersistentVolume)
    .get(spec.volumeName ?? '')
    ?.parse<PersistentVolume>();
}

function requestOf({ spec }: Pick<PersistentVolumeClaim, 'spec'>): number {
  return storageBytes(spec.resources.requests);
}
