/**
 * The names and addresses of a block: a namespace with its Deployments, and the nodes that run them. They have the
 * same length in every block, so that replacing them keeps Kubernetes' protobuf entries valid.
 */
import type { ObjectKey } from '../../../client/client.ts';

export const nodesPerBlock = 25;
export const deploymentsPerBlock: number = nodesPerBlock;
/** The second and third octets of a subnet stay between 100 and 249. */
const octetValues = 150;
export const maxNodes: number = octetValues ** 2;

export function namespaceOf(block: number): string {
  return `block-${String(block).padStart(4, '0')}`;
}

export function nodesOf(block: number): string[] {
  return Array.from({ length: nodesPerBlock }, (_, at) => `${namespaceOf(block)}-node-${at}`);
}

/** Returns the first three octets of the addresses of a node's Pods. */
export function subnetOf(node: string): string {
  const [block = 0, at = 0] = node.match(/\d+/g)!.map(Number);
  const index = block * nodesPerBlock + at;
  return `10.${100 + Math.floor(index / octetValues)}.${100 + (index % octetValues)}`;
}

/** Returns all Deployments, in the order in which users delete their Pods. */
export function deploymentsOf(blocks: number): Required<ObjectKey>[] {
  return Array.from({ length: blocks * deploymentsPerBlock }, (_, index) => ({
    namespace: namespaceOf(index % blocks),
    name: `web-${Math.floor(index / blocks)}`,
  }));
}
