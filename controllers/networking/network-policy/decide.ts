/** Computes the addresses of the pods that a NetworkPolicy rule selects by label. Has no side effects. */
import { elementsOf, namedPort, type PeerGroup } from '../../../api/kinds/networking/policies/peer-groups.ts';
import type { Namespace, Task } from '../../../api/kinds/resources.ts';
import { type FamilyName, familyNames, familyOf } from '../../../lib/ip-address.ts';
import type { EndpointGroup } from '../endpoints/desired-endpoints.ts';

export interface Population {
  namespaces: readonly Namespace[];
  tasksIn: (namespace: string) => readonly Task[];
}

/**
 * Returns the addresses of the pods that a NetworkPolicy rule selects, grouped for EndpointSlices. There is
 * one group per IP family. If the rule uses a named port, the groups are further split by port number.
 */
export function peerAddresses(group: PeerGroup, { namespaces, tasksIn }: Population): EndpointGroup[] {
  const found = new Map<string, { addressType: FamilyName; number: number | undefined; all: Set<string> }>();
  const places =
    group.namespace === undefined
      ? namespaces.map(({ metadata: { name, labels = {} } }) => ({ name, labels }))
      : [{ name: group.namespace, labels: {} }];
  for (const { name, labels } of places) {
    for (const task of tasksIn(name)) {
      for (const element of elementsOf(group, task, labels)) {
        const [address = ''] = element.split(' ');
        const addressType = familyNames[familyOf(address) ?? 4];
        const number = group.port && namedPort(task, group.port);
        const key = `${addressType} ${number}`;
        const known = found.get(key) ?? { addressType, number, all: new Set() };
        known.all.add(address);
        found.set(key, known);
      }
    }
  }
  return [...found.values()].map(({ addressType, number, all }) => ({
    addressType,
    ports: group.port && number !== undefined ? [{ ...group.port, port: number }] : [],
    endpoints: [...all].map((address) => ({ addresses: [address], conditions: {} })),
  }));
}
