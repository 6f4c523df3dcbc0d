/** Well-known taints. Separate from node.ts so that clients can use them without loading the Node schema. */

/** Taints the control plane and the agents set. */
export const taints = {
  /** The agent has not renewed its lease. */
  unreachable: 'node.kubernetes.io/unreachable',
  notReady: 'node.kubernetes.io/not-ready',
  unschedulable: 'node.kubernetes.io/unschedulable',
  /** Set while the node reports the pressure condition of the same name. */
  memoryPressure: 'node.kubernetes.io/memory-pressure',
  diskPressure: 'node.kubernetes.io/disk-pressure',
  pidPressure: 'node.kubernetes.io/pid-pressure',
  /** Tasks on this node are plain processes without limits. */
  unconfined: 'gantry.dev/unconfined',
} as const;
