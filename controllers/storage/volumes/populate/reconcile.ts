/**
 * The populate controller provisions and fills the volume of a claim that has a data source, if one of Gantry's
 * own provisioners serves the claim. The claim controller then binds the claim to the volume, so the claim is
 * Pending until its data is complete. The condition `Populated` reports the progress.
 *
 *   source resolved ──▶ node chosen ──▶ unpopulated volume ──▶ data task ──▶ mark removed ──▶ Bound
 */

import { isDeepStrictEqual } from 'node:util';
import {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
  Task,
  VolumeRestore,
} from '../../../../api/kinds/resources.ts';
import {
  dataSourceOf,
  isUnpopulated,
  populatedCondition,
  populateNowAnnotation,
  waitsForConsumerReason,
} from '../../../../api/kinds/storage/data-source.ts';
import { encryptsVolumes } from '../../../../api/kinds/storage/encrypted-volume.ts';
import {
  claimKeysOfVolume,
  isBuiltInProvisioner,
  provisionedByAnnotation,
  selectedNodeAnnotation,
  selectedNodeOf,
} from '../../../../api/kinds/storage/volume-names.ts';
import { conditionOf, isConditionTrue, withCondition } from '../../../../api/meta/conditions.ts';
import { type KubeObject, keyOf, splitKey } from '../../../../api/meta/object-meta.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { ignoringChanges, isWritten } from '../../../toolkit/ignoring-changes.ts';
import { decideProvisioning } from '../provisioning.ts';
import { createUnpopulated, type FillState, filledVolumeOf, fillVolume } from './fill.ts';
import { chooseNode } from './node-choice.ts';
import { encryptedSource, isProblem, type SourceData, type SourceProblem } from './source.ts';
import { dataSources, resolveSource } from './sources.ts';
import { discardIfStranded } from './stranded-volume.ts';

const retryMs = 15_000;
/** The indexes of claims that wait for data, by namespace, and of volumes, by their claim. */
const waitingIndex = 'waits-for-data';
const claimIndex = 'reserved-for';

function waitsForData(claim: PersistentVolumeClaim): boolean {
  return dataSourceOf(claim) !== undefined && !isConditionTrue(claim.status.conditions, populatedCondition);
}

/** A change of any possible source may unblock the waiting claims of its namespace. */
function waitingBeside({ metadata: { namespace = '' } }: KubeObject, { cache }: Caches): string[] {
  return cache(PersistentVolumeClaim).by(waitingIndex, namespace).map(keyOf);
}

export function populateController(): ControllerDefinition {
  const builder = controller(PersistentVolumeClaim)
    .when(({ object }) => waitsForData(object))
    .index(PersistentVolumeClaim, waitingIndex, (claim) =>
      waitsForData(claim) ? [claim.metadata.namespace ?? ''] : [],
    )
    .index(PersistentVolume, claimIndex, claimKeysOfVolume)
    .watches(PersistentVolume, claimKeysOfVolume)
    .watches(Task, (task, { cache }) =>
      claimKeysOfVolume(cache(PersistentVolume).get(filledVolumeOf(task) ?? '')),
    )
    .watches(StorageClass, (_class, { cache }) =>
      cache(PersistentVolumeClaim).list().filter(waitsForData).map(keyOf),
    )
    .reads(Node)
    .reads(VolumeRestore)
    .options({ name: 'populate' });
  for (const { resource, reads = [] } of dataSources) {
    builder.watches(resource, waitingBeside);
    for (const kind of reads) builder.reads(kind);
  }
  return builder.reconcile(reconcileClaim);
}

async function reconcileClaim(
  claim: PersistentVolumeClaim,
  context: ReconcileContext,
): Promise<Result | undefined> {
  const { cache } = context;
  const reference = dataSourceOf(claim);
  if (!reference || !waitsForData(claim) || claim.metadata.deletionTimestamp !== undefined) return;
  const reserved = cache(PersistentVolume).by(claimIndex, keyOf(claim));
  const volume = reserved.find(({ spec }) => spec.claimRef?.uid === claim.metadata.uid);
  const storageClass = cache(StorageClass).get(claim.spec.storageClassName ?? '');
  const source = resolveSource(claim, reference, context);
  let state: FillState | undefined;
  if (volume && isUnpopulated(volume))
    state =
      (await discardIfStranded(volume, source, context)) ??
      withCaveat(await fillVolume(volume, source, context), source);
  else if (volume?.metadata.name === `pvc-${claim.metadata.uid}` && isOwn(volume)) {
    const message = `the volume holds the data of ${reference.kind} ${JSON.stringify(reference.name)}`;
    state = withCaveat({ reason: populatedCondition, message }, source);
  } else if (!storageClass || !isBuiltInProvisioner(storageClass.provisioner)) return;
  else if (volume || claim.spec.volumeName !== undefined || reserved.some(isWaitingForClaim)) {
    const message = 'the claim uses an existing PersistentVolume, so its data source is not copied';
    state = { reason: 'ExistingVolume', message, isWarning: true };
  } else
    state = isProblem(source) ? blocked(source) : await provision(claim, { source, storageClass }, context);
  if (!state) return;
  await report(claim, state, context);
  return state.requeueAfterMs === undefined ? undefined : { requeueAfterMs: state.requeueAfterMs };
}

const isOwn = ({ metadata }: PersistentVolume): boolean =>
  isBuiltInProvisioner(metadata.annotations?.[provisionedByAnnotation]);

const isWaitingForClaim = ({ spec }: PersistentVolume): boolean => spec.claimRef?.uid === undefined;

/** Reports a problem and retries, because some problems, such as a full node, end without a watched event. */
const blocked = (problem: SourceProblem): FillState => ({
  ...problem,
  isWarning: true,
  requeueAfterMs: retryMs,
});

function withCaveat(state: FillState, source: SourceData | SourceProblem): FillState {
  return isProblem(source) || !source.caveat
    ? state
    : { ...state, message: `${state.message}; ${source.caveat}` };
}

/** Creates the claim's volume if its node is known. Returns undefined once the volume exists. */
async function provision(
  claim: PersistentVolumeClaim,
  { source, storageClass }: { source: SourceData; storageClass: StorageClass },
  context: ReconcileContext,
): Promise<FillState | undefined> {
  const { cache } = context;
  const isEncrypted = encryptsVolumes(storageClass);
  if (source.isEncrypted && !isEncrypted) return blocked(encryptedSource);
  const selected = selectedNodeOf(claim);
  const isImmediate =
    storageClass.volumeBindingMode === 'Immediate' ||
    claim.metadata.annotations?.[populateNowAnnotation] === 'true';
  if (source.node === undefined && selected === undefined && !isImmediate) {
    const message = `the volume is filled when a task first uses the claim; to fill it now, set the annotation ${populateNowAnnotation}=true`;
    return { reason: waitsForConsumerReason, message };
  }
  const fail = async (message: string): Promise<FillState> => {
    if (selected !== undefined) await deselect(claim, context);
    return blocked({ reason: 'ProvisioningFailed', message });
  };
  const volumes = [source.volume ?? []].flat();
  const node = source.node ?? selected ?? chooseNode({ volumes, isEncrypted, claim }, context);
  if (node === undefined) return fail('no ready node can hold the volume');
  const placed = {
    ...claim,
    metadata: { ...claim.metadata, annotations: { [selectedNodeAnnotation]: node } },
  };
  const actions = decideProvisioning(placed, { storageClass, selectedNode: cache(Node).get(node) });
  const volume = actions.find((action) => action.do === 'provision')?.volume;
  const told = actions.find((action) => action.do === 'tell');
  // Some provisioners create the unpopulated volume in their own controller, and return only an event here.
  if (!volume && told?.type === 'Normal') return { reason: 'Provisioning', message: told.message };
  if (!volume)
    return fail(told?.message ?? `provisioner ${storageClass.provisioner} does not support data sources`);
  const problem = await createUnpopulated(volume, context);
  if (problem !== undefined) return fail(problem);
  return undefined;
}

/** Tells the scheduler to choose another node. */
function deselect(claim: PersistentVolumeClaim, { client }: ReconcileContext): Promise<undefined> {
  const body = { metadata: { uid: claim.metadata.uid, annotations: { [selectedNodeAnnotation]: null } } };
  return ignoringChanges(() =>
    client.patch(PersistentVolumeClaim, splitKey(keyOf(claim)), { type: 'merge', body }),
  );
}

async function report(
  claim: PersistentVolumeClaim,
  { reason, message, isWarning }: FillState,
  { client, clock, events }: ReconcileContext,
): Promise<void> {
  const status = reason === populatedCondition ? 'True' : 'False';
  const before = claim.status.conditions;
  const conditions = withCondition(
    before,
    { type: populatedCondition, status, reason, message },
    clock.now(),
  );
  if (isDeepStrictEqual(conditionOf(before, populatedCondition), conditionOf(conditions, populatedCondition)))
    return;
  if (
    await isWritten(() =>
      client.updateStatus(PersistentVolumeClaim, { ...claim, status: { ...claim.status, conditions } }),
    )
  )
    events.record(claim, { type: isWarning ? 'Warning' : 'Normal', reason, message });
}
