/**
 * The network policy controllers. The first finds the addresses of the pods that rules name by labels, once for all rules that name
 * the same, and keeps them in EndpointSlices for the agents. The second says once when a policy selects tasks for which it cannot hold.
 */
import { isDeepStrictEqual } from 'node:util';
import { systemNamespace } from '../../api/kinds/names.ts';
import { groupsOf, selects } from '../../api/kinds/networking/policies/isolation.ts';
import {
  elementsOf,
  ownAddresses,
  type PeerGroup,
  peersLabel,
} from '../../api/kinds/networking/policies/peer-groups.ts';
import { EndpointSlice, Namespace, NetworkPolicy, Task } from '../../api/kinds/resources.ts';
import { managedByLabel } from '../../api/kinds/services/service-labels.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  generationChanged,
  type ReconcileContext,
} from '../../client/controller.ts';
import { RecentMap } from '../../lib/recent-map.ts';
import { decideEndpoints } from '../endpoints/decide.ts';
import { writeSlices } from '../endpoints/slice-writes.ts';
import { peerAddresses } from './decide.ts';

const peersManager = 'network-policy-controller.gantry.dev';
const byGroup = 'peer-group';
/** Where the pods of a policy's rules may be: a namespace, or `*` for those that are chosen by labels. */
const byPlace = 'peer-place';
const anywhere = '*';

/** A group is large, and many of its pods may be changing. */
const gatherMs = 50;

/** Objects of a cache never change. */
const known = new WeakMap<NetworkPolicy, ReadonlyMap<string, PeerGroup>>();

function peersOf(policy: NetworkPolicy): ReadonlyMap<string, PeerGroup> {
  const groups = known.get(policy) ?? groupsOf(policy);
  known.set(policy, groups);
  return groups;
}

/** Its keys are ids of groups. */
export const networkPeersController = controller(NetworkPolicy)
  .when(() => false)
  .index(NetworkPolicy, byGroup, (policy) => [...peersOf(policy).keys()])
  .index(NetworkPolicy, byPlace, (policy) => [
    ...new Set([...peersOf(policy).values()].map(({ namespace = anywhere }) => namespace)),
  ])
  .index(EndpointSlice, byGroup, groupOfSlice)
  .watches(NetworkPolicy, (policy) => peersOf(policy).keys(), generationChanged)
  .watches(EndpointSlice, groupOfSlice)
  .watches(
    Task,
    groupsWith,
    (change) => change.type !== 'updated' || !isDeepStrictEqual(factsOf(change.old), factsOf(change.object)),
  )
  .watches(
    Namespace,
    (_namespace, caches) => groupsAt(anywhere, caches).keys(),
    (change) =>
      change.type !== 'updated' ||
      !isDeepStrictEqual(change.old.metadata.labels, change.object.metadata.labels),
  )
  .options({ name: 'network-peers', gatherMs })
  .reconcileKey(reconcilePeers);

function groupOfSlice({ metadata: { namespace, labels = {} } }: EndpointSlice): string[] {
  const id = labels[peersLabel];
  return id === undefined || namespace !== systemNamespace ? [] : [id];
}

function factsOf(task: Task): unknown {
  return [task.metadata.labels, ownAddresses(task)];
}

function groupsAt(place: string, { cache }: Caches): Map<string, PeerGroup> {
  return new Map(
    cache(NetworkPolicy)
      .by(byPlace, place)
      .flatMap((policy) => [...peersOf(policy)]),
  );
}

/** Those the task is in. */
function groupsWith(task: Task, caches: Caches): string[] {
  const { namespace = '' } = task.metadata;
  const labels = caches.cache(Namespace).get(namespace)?.metadata.labels ?? {};
  const groups = new Map([...groupsAt(namespace, caches), ...groupsAt(anywhere, caches)]);
  return [...groups.values()]
    .filter((group) => elementsOf(group, task, labels).length > 0)
    .map(({ id }) => id);
}

async function reconcilePeers(id: string, { cache, client }: ReconcileContext): Promise<undefined> {
  const [policy] = cache(NetworkPolicy).by(byGroup, id);
  const group = policy && peersOf(policy).get(id);
  const wanted = group
    ? peerAddresses(group, {
        namespaces: cache(Namespace).list(),
        tasksIn: (namespace) => cache(Task).list(namespace),
      })
    : [];
  const labels = { [peersLabel]: id, [managedByLabel]: peersManager };
  const actions = decideEndpoints(
    { prefix: `network-peers-${id}`, labels },
    wanted,
    cache(EndpointSlice).by(byGroup, id),
  );
  await writeSlices({ client, namespace: systemNamespace, labels }, actions);
}

const maxTold = 10_000;

/** One event for a policy, however many such tasks come; another when the policy is changed. */
export const sharedNetworkNotices = () => {
  const told = new RecentMap<string, number>(maxTold);
  return controller(NetworkPolicy)
    .when(generationChanged)
    .watches(
      Task,
      (task, { cache }) =>
        cache(NetworkPolicy)
          .list(task.metadata.namespace)
          .filter((policy) => selects(policy, task))
          .map(keyOf),
      ({ type, object }) => type === 'added' && sharesNetwork(object),
    )
    .options({ name: 'network-policy-notices', gatherMs })
    .reconcile(async (policy, { cache, events }) => {
      const { uid = '', generation = 0, namespace } = policy.metadata;
      if (told.get(uid) === generation) return;
      const task = cache(Task)
        .list(namespace)
        .find((each) => sharesNetwork(each) && selects(policy, each));
      if (!task) return;
      told.set(uid, generation);
      const message = `does not hold for tasks that share the network of their node, such as ${task.metadata.name}: with hostNetwork: false they have an address of their own`;
      events.record(policy, { type: 'Warning', reason: 'SharedNetwork', message });
    });
};

function sharesNetwork({ spec: { hostNetwork = true } }: Task): boolean {
  return hostNetwork;
}
