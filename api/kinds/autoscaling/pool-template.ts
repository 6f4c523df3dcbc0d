/**
 * Builds the Node that a new machine of a pool would register as, so that the scheduler can simulate
 * placement before the machine exists. Pure functions.
 */
import type { ResourceList } from '../../meta/quantity.ts';
import { apiVersionOf, hostnameLabel, names } from '../names.ts';
import type { Node } from '../nodes/node.ts';
import { machineLabel, poolLabel } from '../nodes/node-labels.ts';
import type { NodePool } from './node-pool-schema.ts';

/** Returns the allocatable resources of a machine created from the pool's template. */
export function templateResources({ cpu, memory, resources }: NodePool['spec']['template']): ResourceList {
  return { pods: '110', ...resources, cpu, memory };
}

export function templateLabels(pool: NodePool, machine: string): Record<string, string> {
  return { ...pool.spec.template.labels, [poolLabel]: pool.metadata.name, [machineLabel]: machine };
}

/** Returns a simulated Ready node named `machine`, built from the pool's template. */
export function templateNode(pool: NodePool, machine: string): Node {
  const resources = templateResources(pool.spec.template);
  return {
    apiVersion: apiVersionOf(names.Node),
    kind: names.Node.kind,
    metadata: {
      name: machine,
      labels: { [hostnameLabel]: machine, 'kubernetes.io/os': 'linux', ...templateLabels(pool, machine) },
    },
    spec: { taints: [...pool.spec.template.taints] },
    status: {
      capacity: resources,
      allocatable: resources,
      conditions: [{ type: 'Ready', status: 'True' }],
    },
  };
}
