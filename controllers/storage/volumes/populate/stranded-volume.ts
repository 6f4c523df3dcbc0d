/** Discards a new local volume that can no longer be filled on its node, so that its claim gets another one. */

import { Node, PersistentVolume } from '../../../../api/kinds/resources.ts';
import { nodeUnreachableReason } from '../../../../api/kinds/storage/data-source.ts';
import { nodeThatHolds } from '../../../../api/kinds/storage/local-volume.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { type FillState, fillTaskOf } from './fill.ts';
import { isProblem, type SourceData, type SourceProblem } from './source.ts';

/** Discards an unpopulated volume that cannot be filled on its node. Returns undefined if the volume is kept. */
export async function discardIfStranded(
  volume: PersistentVolume,
  source: SourceData | SourceProblem,
  context: ReconcileContext,
): Promise<FillState | undefined> {
  const state = await whyStranded(volume, source, context);
  if (!state) return undefined;
  const { name, resourceVersion } = volume.metadata;
  // With a UID that no claim has, the volume is Released. The write fails if the volume has been filled meanwhile.
  const claimRef = { uid: `${volume.spec.claimRef?.uid}-discarded` };
  const body = { metadata: { resourceVersion }, spec: { claimRef, persistentVolumeReclaimPolicy: 'Delete' } };
  await context.client.patch(PersistentVolume, { name }, { type: 'merge', body });
  return state;
}

async function whyStranded(
  volume: PersistentVolume,
  source: SourceData | SourceProblem,
  context: ReconcileContext,
): Promise<FillState | undefined> {
  const { cache, client } = context;
  const name = nodeThatHolds(volume);
  if (name === undefined) return undefined;
  if (!cache(Node).get(name) && !(await client.get(Node, { name }).catch(undefinedIfNotFound))) {
    const message = `node ${name} was removed during the copy; the copy starts again on another node`;
    return { reason: nodeUnreachableReason, message, isWarning: true };
  }
  if (isProblem(source) || (source.node ?? name) === name || fillTaskOf(volume, context)) return undefined;
  const message = `the source is now on node ${source.node}, so the copy starts again there`;
  return { reason: 'Provisioning', message };
}
