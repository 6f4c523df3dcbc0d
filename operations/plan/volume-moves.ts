/** Predicts which local volumes a drain would move, to which nodes, and how long that would take. */
import { isReplicatedClaim } from '../../api/kinds/images/registry-names.ts';
import { bytesOf } from '../../api/kinds/storage/local-volume.ts';
import {
  type ClaimedVolume,
  movingTogether,
  usersOf,
  whyNotMovable,
} from '../../api/kinds/storage/move-rules.ts';
import { nodeOfVolume } from '../../api/kinds/storage/volume-names.ts';
import { annotatedBytes, usedBytesAnnotation } from '../../api/kinds/storage/volume-size.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { formatRoundedBytes } from '../../api/meta/quantity.ts';
import { humanDuration } from '../../lib/duration.ts';
import { sumBy } from '../../lib/sum.ts';
import type { Profile } from '../../scheduler/core/profile.ts';
import { type MovePlacement, planMoves } from '../../scheduler/what-if/plan-moves.ts';
import type { ClusterSnapshot } from '../cluster-snapshot.ts';

export type PlannedMove = MovePlacement & {
  /** The `namespace/name` of the claims that move together. */
  claims: string[];
  /** The bytes in use, or the capacity of volumes whose usage is unknown. */
  bytes: number;
  /** The estimated time for the first copy, during which the tasks run. */
  copySeconds: number;
  /** The estimated downtime if every file changes a little, without the time that the tasks take to stop and start. */
  downtimeSeconds: number;
};

export interface VolumeScope {
  /** The nodes that are drained. */
  nodes: ReadonlySet<string>;
  /** Other nodes that must not receive volumes. */
  avoid?: readonly string[] | undefined;
  /** Whether to move only the volumes that tasks use, or all of them. */
  volumes: 'used' | 'all' | 'none';
}

/**
 * The assumed speeds of copying over a gigabit network and of hashing files on a node. The target node hashes the
 * files twice before the downtime, and the source node once during it.
 */
const copyBytesPerSecond = 100 * 2 ** 20;
const hashBytesPerSecond = 400 * 2 ** 20;
const fixedSeconds = 2;

/** Returns the moves, and the cluster's claims and volumes as they would be afterwards. */
export function planVolumeMoves(
  cluster: ClusterSnapshot & { profile: Profile },
  scope: VolumeScope,
): { moves: PlannedMove[]; claims: ClusterSnapshot['claims'] } {
  const groups = groupsOf(cluster, scope);
  const avoid = [...scope.nodes, ...(scope.avoid ?? [])];
  const wanted = groups.map((group) => ({ claims: group.map(({ claim }) => keyOf(claim)), avoid }));
  const { placements, cluster: after } = planMoves(cluster, wanted);
  const moves = groups.map((group, index) => {
    const bytes = sumBy(
      group,
      ({ volume }) => annotatedBytes(volume, usedBytesAnnotation) ?? bytesOf(volume),
    );
    return {
      ...placements[index]!,
      claims: wanted[index]!.claims,
      bytes,
      copySeconds: Math.ceil(fixedSeconds + bytes / copyBytesPerSecond + (2 * bytes) / hashBytesPerSecond),
      downtimeSeconds: Math.ceil(fixedSeconds + bytes / hashBytesPerSecond),
    };
  });
  // A replica of the image registry that has nowhere to go may stay behind, if another replica has its images.
  const matters = ({ node }: PlannedMove, index: number): boolean =>
    node !== undefined || !groups[index]!.every(({ claim }) => isReplicatedClaim(claim));
  return { moves: moves.filter(matters), claims: after.claims };
}

function groupsOf({ claims: storage, tasks }: ClusterSnapshot, scope: VolumeScope): ClaimedVolume[][] {
  if (scope.volumes === 'none') return [];
  const volumes = new Map(storage.volumes.map((volume) => [volume.metadata.name, volume]));
  let left = storage.claims.flatMap((claim) => {
    const volume = volumes.get(claim.spec.volumeName ?? '');
    const isThere = volume && scope.nodes.has(nodeOfVolume(volume) ?? '');
    return isThere && whyNotMovable(claim, volume) === undefined ? [{ claim, volume }] : [];
  });
  const groups: ClaimedVolume[][] = [];
  for (let first = left[0]; first; first = left[0]) {
    const group = movingTogether(first, left, tasks);
    left = left.filter((one) => !group.includes(one));
    if (scope.volumes === 'all' || usersOf([keyOf(first.claim)], tasks).length > 0) groups.push(group);
  }
  return groups;
}

export function claimsText(claims: readonly string[]): string {
  return `${claims.length === 1 ? 'claim' : 'claims'} ${claims.join(', ')}`;
}

export function plannedMoveText(move: PlannedMove): string {
  const subject = `${claimsText(move.claims)} (${formatRoundedBytes(move.bytes)})`;
  if (move.node === undefined) return `${subject} cannot move: ${move.why}`;
  const [copy, downtime] = [move.copySeconds, move.downtimeSeconds].map((time) => humanDuration(time * 1000));
  return `${subject} can move to node ${move.node}: about ${copy} of copying, then about ${downtime} of downtime plus the restart of the tasks`;
}
