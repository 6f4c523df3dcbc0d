/**
 * Decides whether a server may recover from quorum loss by becoming the only etcd member. If the existing
 * members could still form a quorum, such a recovery would split the cluster. This module has no side
 * effects.
 */
import { recoverCommand } from '../../api/kinds/control-plane/control-plane.ts';

export interface Survivor {
  name: string;
  isLearner: boolean;
  hasQuorum: boolean;
  /**
   * The etcd member's Raft index. Undefined if the member restarted without a quorum, because such a member
   * does not answer the request for its status.
   */
  raftIndex: number | undefined;
}

export interface Peer extends Survivor {
  /** Whether the etcd member's peer port accepts connections. */
  isRunning: boolean;
}

/**
 * Returns the reason why recovery is not allowed, or undefined if it is safe. `peers` lists all other etcd
 * members.
 */
export function recoveryRefusal(own: Survivor, peers: readonly Peer[]): string | undefined {
  const serving = [own, ...peers].find(({ hasQuorum }) => hasQuorum);
  if (serving)
    return `etcd on ${serving.name} still has a quorum, so there is nothing to recover. Run 'gantry server' to start this server, or 'gantry remove node/NAME' to remove a lost server`;
  if (own.isLearner)
    return `the etcd member of ${own.name} is a learner (non-voting), so the cluster cannot be recovered from it. Run '${recoverCommand}' on a voting member, or restore a backup onto a new cluster`;
  const voters = peers.filter(({ isLearner }) => !isLearner);
  const running = voters.filter(({ isRunning }) => isRunning);
  const names = running.map(({ name }) => name).join(', ');
  if (running.length > 0 && running.length + 1 > (voters.length + 1) / 2)
    return `recovery should not be needed: etcd is running on ${names}, which makes a quorum together with ${own.name}. Run 'gantry server' on this machine to restore the quorum. To recover from this server alone anyway, first stop etcd on ${names}`;
  const ahead = running.find(({ raftIndex = 0 }) => raftIndex > (own.raftIndex ?? Number.POSITIVE_INFINITY));
  if (ahead)
    return `server ${ahead.name} has newer data than ${own.name}. Run '${recoverCommand}' on that server instead`;
  return undefined;
}
