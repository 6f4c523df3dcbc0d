/**
 * Whether one task may connect to another, and what decides it: on the client's side the policies for who goes out, on the other those for
 * who comes in. Pure.
 */
import type { Labels } from '../../../meta/label-selector.ts';
import { hostAddresses } from '../../tasks/task-address.ts';
import type { Task } from '../../tasks/task-schema.ts';
import { type Allowance, type Direction, isolationOf } from './isolation.ts';
import { allowedBy } from './judge.ts';
import type { NetworkPolicy, Protocol } from './network-policy.ts';
import { elementsOf, ownAddresses } from './peer-groups.ts';

/** A task, or with an address alone somebody outside of the cluster. */
export interface Party {
  address: string;
  task?: Task;
  /** Of the task's namespace. */
  namespaceLabels?: Labels;
}

export type SideVerdict = { direction: Direction } & (
  | { allowed: true; why: 'Rule'; by: Allowance }
  /** `SharedNetwork`: policies cannot tell who has no address of its own from its node. */
  | { allowed: true; why: 'NotSelected' | 'SharedNetwork' | 'OwnNode' | 'Itself' | 'Outside' }
  /** By these, none of whose rules allows it. */
  | { allowed: false; policies: string[] }
);

export interface ConnectionVerdict {
  allowed: boolean;
  /** Of the client, then of the server. */
  sides: [SideVerdict, SideVerdict];
}

export interface Connection {
  from: Party;
  to: Party;
  protocol: Protocol;
  port: number;
}

export function judgeConnection(
  { from, to, protocol, port }: Connection,
  policies: readonly NetworkPolicy[],
): ConnectionVerdict {
  const judge = (direction: Direction, own: Party, other: Party): SideVerdict => {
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
