/** Explains the size of a node pool, and what keeps it from its desired size. */
import { desiredNodeCount } from '../../api/kinds/autoscaling/pool-size.ts';
import type { Machine, NodePool } from '../../api/kinds/resources.ts';

export interface PoolExplanation {
  type: 'NodePool';
  pool: string;
  nodes: number;
  ready: number;
  wanted: number;
  /** The reason why the node pool was last resized. */
  reason: string | undefined;
  /** The pool's conditions whose status is not True. */
  obstacles: { type: string; reason: string | undefined; message: string | undefined }[];
  /** Machines that are joining, leaving or have a problem. */
  machines: Machine[];
}

export function explainPool(pool: NodePool): PoolExplanation {
  const { nodes, ready, reason, conditions = [], machines = [] } = pool.status;
  return {
    type: 'NodePool',
    pool: pool.metadata.name,
    nodes,
    ready,
    wanted: desiredNodeCount(pool),
    reason,
    obstacles: conditions
      .filter(({ status }) => status !== 'True')
      .map((one) => ({ type: one.type, reason: one.reason, message: one.message })),
    machines: machines.filter(({ phase, message }) => phase !== 'Joined' || message !== undefined),
  };
}
