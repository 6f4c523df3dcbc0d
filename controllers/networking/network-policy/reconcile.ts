/**
 * The two network policy controllers:
 * - `network-peers` resolves the label selectors in policy rules to pod addresses, once per distinct
 *   selector. It publishes the addresses in EndpointSlices, which the node agents read.
 * - `network-policy-notices` warns once if a policy selects tasks on which it cannot be enforced.
 */
import { systemNamespace } from '../../../api/kinds/names.ts';
import { groupsOf, selects } from '../../../api/kinds/networking/policies/isolation.ts';
import {
  elementsOf,
  ownAddresses,
  type PeerGroup,
  peersLabel,
} from '../../../api/kinds/networking/policies/peer-groups.ts';
import { EndpointSlice, Namespace, NetworkPolicy, Task } from '../../../api/kinds/resources.ts';
import { managedByLabel } from '../../../api/kinds/services/service-labels.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  generationChanged,
  type ReconcileContext,
} from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { RecentMap } from '../../../lib/recent-map.ts';
import { labelIndex, labelKeysOf, possiblySelected } from '../../toolkit/label-index.ts';
import { decideEndpoints } from '../endpoints/decide.ts';
import { writeSlices } from '../endpoints/slice-writes.ts';
import { peerAddresses } from './decide.ts';

const peersManager = 'network-policy-controller.gantry.dev';
const byGroup = 'peer-group';
/**
 * The name of a cache index that finds the NetworkPolicies whose rules select peer pods in a given namespace.
 * The index key is that namespace. A policy with a namespace selector in one of its rules is indexed under
 * `*`.
 */
const byPeerNamespace = 'peer-place';
const anywhere = '*';

/**
 * How long to batch changes before reconciling. One NetworkPolicy rule can select many pods, and many of them
 * may change at the same time.
 */
const gatherMs = 50;

/**
 * Caches the peer groups of each NetworkPolicy. A peer group is the set of pods that a selector in one of the
 * policy's rules matches. Caching is safe because the policy objects from the informer are immutable.
 */
const known = new WeakMap<NetworkPolicy, ReadonlyMap<string, PeerGroup>>();

function peersOf(policy: NetworkPolicy): ReadonlyMap<string, PeerGroup> {
  return getOrCreate(known, policy, () => groupsOf(policy));
}

/**
 * Maintains the EndpointSlices of each peer group. A peer group is the set of pods that a selector in a
 * NetworkPolicy rule matches. The reconcile keys are peer group IDs.
 */
export const networkPeersController = controller(NetworkPolicy)
  .when(() => false)
  .index(NetworkPolicy, byGroup, (policy) => [...peersOf(policy).keys()])
  .index(NetworkPolicy, byPeerNamespace, (policy) => [
    ...new Set([...peersOf(policy).values()].map(({ namespace = anywhere }) => namespace)),
  ])
  .index(Task, labelIndex, labelKeysOf)
  .index(EndpointSlice, byGroup, groupOfSlice)
  .watches(NetworkPolicy, (policy) => peersOf(policy).keys(), generationChanged)
  .watches(EndpointSlice, groupOfSlice)
  .watches(
    Task,
    groupsWith,
    (change) => change.type !== 'updated' || !sameJson(factsOf(change.old), factsOf(change.object)),
  )
  .watches(
    Namespace,
    (_namespace, caches) => groupsAt(anywhere, caches).keys(),
    (change) =>
      change.type !== 'updated' || !sameJson(change.old.metadata.labels, change.object.metadata.labels),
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
      .by(byPeerNamespace, place)
      .flatMap((policy) => [...peersOf(policy)]),
  );
}

/**
 * Returns the IDs of the peer groups that contain the task. A peer group is the set of pods that a selector
 * in a NetworkPolicy rule matches.
 */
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
        tasksIn: (namespace) => possiblySelected(cache(Task), namespace, group.podSelector.matchLabels),
      })
    : [];
  const labels = { [peersLabel]: id, [managedByLabel]: peersManager };
  const actions = decideEndpoints(
    { prefix: `network-peers-${id}`, labels },
    wanted,
    cache(EndpointSlice).by(byGroup, id),
  );
  await writeSlices({ client, namespace: systemNamespace }, actions);
}

const maxWarned = 10_000;

/**
 * Warns if a policy selects host-network tasks. Records one event per generation of the policy, however many
 * such tasks there are.
 */
export const hostNetworkWarningController = () => {
  const warnedGenerations = new RecentMap<string, number>(maxWarned);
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
      if (warnedGenerations.get(uid) === generation) return;
      const task = cache(Task)
        .list(namespace)
        .find((each) => sharesNetwork(each) && selects(policy, each));
      if (!task) return;
      warnedGenerations.set(uid, generation);
      const message = `this policy is not enforced for tasks that use the host network, such as ${task.metadata.name}; set hostNetwork: false to give them their own address`;
      events.record(policy, { type: 'Warning', reason: 'SharedNetwork', message });
    });
};

function sharesNetwork({ spec: { hostNetwork = true } }: Task): boolean {
  return hostNetwork;
}
