/** Marks a node as unschedulable or schedulable. Running tasks are not affected. */

import { cordonedByAnnotation } from '../../api/kinds/nodes/cordon-owner.ts';
import { Node } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';

export interface CordonResult {
  node: string;
  unschedulable: boolean;
  /** Whether the node was modified. False if it was already cordoned or uncordoned as requested. */
  changed: boolean;
}

export async function setUnschedulable(
  client: Client,
  name: string,
  unschedulable: boolean,
): Promise<CordonResult> {
  const { metadata, spec } = await client.get(Node, { name });
  const changed = (spec.unschedulable ?? false) !== unschedulable;
  // If a controller cordoned the node, remove its annotation, so that the controller does not lift the user's cordon.
  const hasOwner = metadata.annotations?.[cordonedByAnnotation] !== undefined;
  if (changed || hasOwner) {
    const body = {
      ...(hasOwner ? { metadata: { annotations: { [cordonedByAnnotation]: null } } } : {}),
      spec: { unschedulable: unschedulable ? true : null },
    };
    await client.patch(Node, { name }, { type: 'merge', body }, { fieldManager: 'gantry' });
  }
  return { node: name, unschedulable, changed };
}

export function cordonMessage({ node, unschedulable, changed }: CordonResult): string {
  return `node/${node} ${changed ? '' : 'already '}${unschedulable ? 'cordoned' : 'uncordoned'}`;
}
