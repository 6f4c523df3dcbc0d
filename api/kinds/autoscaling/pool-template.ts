/** The node that a machine of a pool would be: what the scheduler can reckon with before there is one. Pure. */
import type { ResourceList } from '../../meta/quantity.ts';
import { apiVersionOf, hostnameLabel, names } from '../names.ts';
import type { Node } from '../nodes/node.ts';
import { machineLabel, poolLabel } from '../nodes/node-labels.ts';
import type { NodePool } from './node-pool-schema.ts';

/** What tasks can have on it. */
export function templateResources({ cpu, memory, resources }: NodePool['spec']['template']): ResourceList {
  return { pods: '110', ...resources, cpu, memory };
}

export function templateLabels(pool: NodePool, machine: string): Record<string, string> {
  return { ...pool.spec.template.labels, [poolLabel]: pool.metadata.name, [machineLabel]: machine };
}

/** A Ready node of the name `machine`. */
export function templateNode(pool: NodePool, machine: string): Node {
  const resources = templateResources(pool.spec.template);
  return {
    apiVersion: apiVersionOf(names.Node),
    kind: names.Node.kind,
    metadata: {
      name: machine,
      labels: { [hostnameLabel]: machine, ...templateLabels(pool, machine) },
    },
    spec: { taints: [...pool.spec.template.taints] },
    status: {
      capacity: resources,
      allocatable: resources,
      conditions: [{ type: 'Ready', status: 'True' }],
    },
  };
}
