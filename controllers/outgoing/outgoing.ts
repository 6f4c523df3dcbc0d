/**
 * Calls to addresses that users of a namespace name: where they lead, and whether they may. The control plane makes them, and
 * must not lend the users its place in the network.
 */
import type { LookupFunction } from 'node:net';
import { selects } from '../../api/kinds/networking/policies/isolation.ts';
import { ownAddresses } from '../../api/kinds/networking/policies/peer-groups.ts';
import {
  EndpointSlice,
  NetworkPolicy,
  Node,
  type Resource,
  Service,
  Task,
} from '../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../api/kinds/services/service-labels.ts';
import { isServing } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Caches } from '../../client/controller.ts';
import { AddressGuard, type AddressGuardOptions } from '../../lib/address-guard.ts';
import { messageOf } from '../../lib/errors.ts';
import { listensAt, serviceTarget, type Target } from './service-target.ts';

export interface Outgoing {
  /** Of a service of the cluster: a task that answers for it; undefined: the host is what it says. Throws ApiError for what may not be called. */
  targetOf: (host: string, port: number) => Target | undefined;
  /** For connections to that port of hosts that are what they say. */
  lookupFor: (port: number) => LookupFunction;
}

export interface OutgoingOptions extends Pick<AddressGuardOptions, 'allowed' | 'lookup'> {
  namespace: string;
}

/** What the caller's controller has to read. */
export const outgoingReads: readonly Resource<KubeObject>[] = [
  Node,
  EndpointSlice,
  Service,
  Task,
  NetworkPolicy,
];

export function outgoing({ namespace, ...options }: OutgoingOptions, { cache }: Caches): Outgoing {
  const closed = () => closedAddresses(namespace, { cache });
  const guardOf = (port: number): AddressGuard =>
    new AddressGuard({
      ...options,
      own: () => [...machineAddresses({ cache }), ...closed()],
      isOffered: (address) => isOffered({ address, port }, { cache }),
    });
  const ofTasks = new AddressGuard({ ...options, own: closed });
  return {
    targetOf: (host, port) => {
      const target = serviceTarget({ host, port }, { namespace, cache });
      const guard = target?.isDeclared ? ofTasks : guardOf(target?.port ?? port);
      try {
        guard.check(target?.address ?? host);
      } catch (error) {
        throw new ApiError('Forbidden', messageOf(error));
      }
      return target;
    },
    lookupFor: (port) => guardOf(port).lookup,
  };
}

/** Of other namespaces' tasks that a policy opens to some alone: their nodes may let this machine through. */
function closedAddresses(namespace: string, { cache }: Caches): string[] {
  return cache(NetworkPolicy)
    .list()
    .filter(
      ({ metadata, spec }) => metadata.namespace !== namespace && spec?.policyTypes?.includes('Ingress'),
    )
    .flatMap((policy) =>
      cache(Task)
        .list(policy.metadata.namespace)
        .flatMap((task) => (selects(policy, task) ? ownAddresses(task) : [])),
    );
}

/** Of the nodes, and of the API servers. */
function machineAddresses({ cache }: Caches): string[] {
  const nodes = cache(Node).list();
  const servers = cache(EndpointSlice)
    .list('default')
    .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === 'kubernetes');
  return [
    ...nodes.flatMap(({ status }) => (status.addresses ?? []).map(({ address }) => address)),
    ...servers.flatMap(({ endpoints }) => (endpoints ?? []).flatMap(({ addresses }) => addresses)),
  ];
}

/** Whether a task on the network of the node with this address says that it listens there, as the way in does: for everybody. */
function isOffered({ address, port }: { address: string; port: number }, { cache }: Caches): boolean {
  const nodes = cache(Node)
    .list()
    .filter(({ status }) => (status.addresses ?? []).some((each) => each.address === address))
    .map(({ metadata }) => metadata.name);
  const isThere = ({ spec: { nodeName = '', hostNetwork = true } }: Task): boolean =>
    hostNetwork && nodes.includes(nodeName);
  return (
    nodes.length > 0 &&
    cache(Task)
      .list()
      .some((task) => isThere(task) && isServing(task) && listensAt(task, port))
  );
}

/** Of a URL, also where it does not say it. */
export function portOf({ port, protocol }: URL): number {
  return port === '' ? (protocol === 'https:' ? 443 : 80) : Number(port);
}
