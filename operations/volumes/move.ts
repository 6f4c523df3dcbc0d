/** Moves the local volume of a claim: creates a VolumeMove, follows it, and deletes it when it has ended. */
import { VolumeMove } from '../../api/kinds/resources.ts';
import { claimKeysOfMove, isMoveFinished } from '../../api/kinds/storage/move-rules.ts';
import { ApiError, hasReason, undefinedIf } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { poll } from '../../lib/poll.ts';
import type { WatchContext } from '../watch/streams.ts';

export interface MoveRequest {
  namespace: string;
  claim: string;
  /** The target node. If unset, the scheduler chooses another node. */
  node?: string | undefined;
}

export interface MoveContext extends WatchContext {
  /** Aborting this signal stops the wait. The move continues. */
  signal: AbortSignal;
  onProgress: (move: VolumeMove) => void;
}

const pauseMs = 250;

/** Returns the finished move. Throws ApiError Conflict if it failed, and Timeout if the wait was interrupted. */
export async function moveVolume(context: MoveContext, request: MoveRequest): Promise<VolumeMove> {
  const { client, clock, signal, onProgress } = context;
  const { namespace, claim } = request;
  let move = await createMove(client, request);
  const cancel = `gantry delete volumemove ${move.metadata.name} -n ${namespace}`;
  const hasEnded = async (): Promise<boolean> => {
    if (signal.aborted) throw new ApiError('Timeout', `the move continues; to cancel it, run '${cancel}'`);
    move = await refreshMove(client, move);
    if (!isMoveFinished(move)) onProgress(move);
    return isMoveFinished(move);
  };
  await poll(hasEnded, { clock, intervalMs: pauseMs, signal });
  await deleteMove(client, move);
  if (move.status.phase === 'Succeeded') return move;
  throw new ApiError('Conflict', `the volume of claim ${claim} was not moved: ${move.status.message}`);
}

export function createMove(client: Client, { namespace, claim, node }: MoveRequest): Promise<VolumeMove> {
  const metadata = { namespace, generateName: `${claim.slice(0, 50).replace(/[.-]+$/, '')}-` };
  return client.create(VolumeMove, { metadata, spec: { claimName: claim, nodeName: node } });
}

/** Returns the unfinished move of one of the claims, given as `namespace/name`, if there is one. */
export async function activeMove(
  client: Client,
  namespace: string,
  claims: readonly string[],
): Promise<VolumeMove | undefined> {
  const { items } = await client.list(VolumeMove, { namespace });
  return items.find(
    (move) => !isMoveFinished(move) && claimKeysOfMove(move).some((key) => claims.includes(key)),
  );
}

/** Rereads a move. Returns a deleted move as ended, and `move` unchanged if the API server is unavailable. */
export async function refreshMove(client: Client, move: VolumeMove): Promise<VolumeMove> {
  try {
    return await client.get(VolumeMove, move.metadata);
  } catch (error) {
    if (hasReason(error, 'ServiceUnavailable', 'Timeout')) return move;
    if (!hasReason(error, 'NotFound')) throw error;
    const ending =
      move.status.phase === 'Starting'
        ? ({ phase: 'Succeeded', message: `moved to node ${move.status.targetNode}` } as const)
        : ({ phase: 'Failed', message: `VolumeMove ${move.metadata.name} was deleted` } as const);
    return { ...move, status: { ...move.status, ...ending } };
  }
}

export async function deleteMove(client: Client, { metadata }: VolumeMove): Promise<void> {
  await client.delete(VolumeMove, metadata).catch(undefinedIf('NotFound', 'Forbidden'));
}
