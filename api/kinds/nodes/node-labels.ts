/** Node labels: Gantry's own, and deprecated Kubernetes labels with their replacements. */

/**
 * Label that holds the node's CPU policy, `none` or `static`. With `static`, a task of the Guaranteed QoS
 * class gets exclusive use of the whole cores that it requests.
 */
export const cpuPolicyLabel = 'gantry.dev/cpu-policy';

/**
 * Marks a simulated node, which has no machine: tasks only appear to run on it, and no metrics are collected.
 */
export const simulatedLabel = 'gantry.dev/simulated';

/**
 * The labels of a node that a NodePool provisioned: the name of the pool, and the ID of the machine within
 * the pool.
 */
export const poolLabel = 'gantry.dev/node-pool';
export const machineLabel = 'gantry.dev/machine';

/** The topology labels for a node's failure zone and region. */
export const zoneLabel = 'topology.kubernetes.io/zone';
export const regionLabel = 'topology.kubernetes.io/region';

/** Maps deprecated label names, which manifests still use in node selectors, to their current names. */
export const renamedLabels: Readonly<Record<string, string>> = {
  'beta.kubernetes.io/os': 'kubernetes.io/os',
  'beta.kubernetes.io/arch': 'kubernetes.io/arch',
  'beta.kubernetes.io/instance-type': 'node.kubernetes.io/instance-type',
  'failure-domain.beta.kubernetes.io/zone': zoneLabel,
  'failure-domain.beta.kubernetes.io/region': regionLabel,
};

/** The node label that identifies a rack, whose nodes tend to fail together. */
export const rackLabel = 'topology.kubernetes.io/rack';
