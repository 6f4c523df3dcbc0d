/**
 * Decides whether network policies allow a connection between two tasks, and why. The client's egress
 * policies and the server's ingress policies must both allow it. Pure functions.
 */
import type { Labels } from '../../../meta/label-selector.ts';
import { hostAddresses } from '../../tasks/task-address.ts';
import type { Task } from '../../tasks/task-schema.ts';
import { type Allowance, type Direction, isolationOf } from './isolation.ts';
import type { NetworkPolicy, Protocol } from './network-policy.ts';
import { elementsOf, ownAddresses } from './peer-groups.ts';
import { allowedBy } from './rule-match.ts';

/** One end of a connection: a task, or an address outside the cluster if `task` is unset. */
export interface ConnectionEndpoint {
  address: string;
  task?: Task;
  /** The labels of the task's namespace. */
  namespaceLabels?: Labels;
}

export type SideVerdict = { direction: Direction } & (
  | { allowed: true; why: 'Rule'; by: Allowance }
  /**
   * The connection is allowed without matching a network policy rule. `SharedNetwork` means that the task has
   * no IP address of its own, so policies cannot distinguish the task from its node.
   */
  | { allowed: true; why: 'NotSelected' | 'SharedNetwork' | 'OwnNode' | 'Itself' | 'Outside' }
  /**
   * The connection is denied. `policies` lists the network policies that select the task. None of their rules
   * allows the connection.
   */
  | { allowed: false; policies: string[] }
);

export interface ConnectionVerdict {
  allowed: boolean;
  /**
   * Two network policy decisions: the first is for the client's egress, and the second is for the server's
   * ingress.
   */
  sides: [SideVerdict, SideVerdict];
}

export interface Connection {
  from: ConnectionEndpoint;
  to: ConnectionEndpoint;
  protocol: Protocol;
  port: number;
}

export function evaluateConnection(
  { from, to, protocol, port }: Connection,
  policies: readonly NetworkPolicy[],
): ConnectionVerdict {
  const judge = (direction: Direction, own: ConnectionEndpoint, other: ConnectionEndpoint): SideVerdict => {
    const { task } = own;
    if (!task) return { direction, allowed: true, why: 'Outside' };
    if (ownAddresses(task).length === 0) return { direction, allowed: true, why: 'SharedNetwork' };
    const isolation = isolationOf(task, direction, policies);
    if (!isolation) return { direction, allowed: true, why: 'NotSelected' };
    if (own.address === other.address) return { direction, allowed: true, why: 'Itself' };
    if (hostAddresses(task).includes(other.address)) return { direction, allowed: true, why: 'OwnNode' };
    const by = allowedBy(isolation, {
      address: other.address,
      protocol,
      port,
      isIn: (group, element) =>
        other.task !== undefined &&
        elementsOf(group, other.task, other.namespaceLabels ?? {}).includes(element),
    });
    return by
      ? { direction, allowed: true, why: 'Rule', by }
      : { direction, allowed: false, policies: isolation.policies };
  };
  const sides: ConnectionVerdict['sides'] = [judge('Egress', from, to), judge('Ingress', to, from)];
  return { allowed: sides.every(({ allowed }) => allowed), sides };
}
