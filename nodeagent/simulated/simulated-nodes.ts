/**
 * Simulated nodes (`gantry up --sim 1000`) exist only as API objects. They let users try scheduling and tools
 * on a cluster of any size.
 */
import { nodeLeaseNamespace } from '../../api/kinds/names.ts';
import { simulatedLabel, zoneLabel } from '../../api/kinds/nodes/node-labels.ts';
import { Lease, Node, type Resource, Task } from '../../api/kinds/resources.ts';
import { nodeIndex, nodeIndexKeys } from '../../api/kinds/tasks/tasks-by-node.ts';
import { inlineTypes } from '../../api/kinds/tasks/volume-types/volume-types.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { type KubeObject, keyOf, microTimestamp } from '../../api/meta/object-meta.ts';
import type { ResourceList } from '../../api/meta/quantity.ts';
import type { Client, Draft, Patch, Write } from '../../client/client.ts';
import { type ControllerDefinition, controller } from '../../client/controller.ts';
import { createIfMissing } from '../../client/create-if-missing.ts';
import { taints as readTaints } from '../flag-values.ts';
import { decideSimulated } from './decide.ts';

/**
 * Simulated nodes use a long lease. With the normal duration, the renewals of many nodes would keep the API
 * server busy.
 */
const leaseDurationSeconds = 300;
const racksPerZone = 10;
const writesAtOnce = 100;

const resource = Node as Resource<KubeObject>;
const capacity = { cpu: '32', memory: '128Gi', pods: '250', 'ephemeral-storage': '1Ti' };
const conditions = [{ type: 'Ready', status: 'True' }];
/** The volume types that a simulated node reports as supported. Ephemeral volumes would need a real disk. */
const volumeTypes = [...inlineTypes]
  .flatMap(([name, type]) => (type.needsNodeSupport && !type.listedAs && name !== 'ephemeral' ? name : []))
  .sort();
/** Returns the status patch that the agent of a ready node would send. */
const readyStatus = (resources: ResourceList): Patch => ({
  type: 'merge',
  body: {
    status: { capacity: resources, allocatable: resources, conditions, volumeTypes },
  },
});

/** Builds the Node object, without a status, for the simulated node with this number. Numbers start at 1. */
function simulatedNode(number: number): Draft<Node> & { metadata: { name: string } } {
  const name = `sim-${number}`;
  const zone = `z${number % 3}`;
  return {
    metadata: {
      name,
      labels: {
        [simulatedLabel]: 'true',
        'kubernetes.io/hostname': name,
        [zoneLabel]: zone,
        'topology.kubernetes.io/rack': `${zone}-r${Math.floor(number / 3) % racksPerZone}`,
      },
    },
  };
}

/**
 * Ensures that simulated nodes 1 to `count` exist, by creating the missing ones. Also sets the status of any
 * simulated node that has none, which happens if an earlier call was interrupted.
 */
export async function createSimulatedNodes(client: Client, count: number): Promise<void> {
  const { items } = await client.list(Node, { labelSelector: simulatedLabel });
  const known = new Set(items.map(({ metadata }) => metadata.name));
  const missing = Array.from({ length: count }, (_, at) => simulatedNode(at + 1)).filter(
    ({ metadata }) => !known.has(metadata.name),
  );
  const unreported = [...items.filter(({ status }) => status.allocatable === undefined), ...missing];
  await write(
    client,
    missing.map((draft) => ({ verb: 'create', resource, draft })),
  );
  await write(client, unreported.map(firstReport));
}

function firstReport({ metadata: { name } }: { metadata: { name: string } }): Write {
  return { verb: 'patch', resource, key: { name }, patch: readyStatus(capacity), subresource: 'status' };
}

/**
 * Fulfills a node pool's request for a new machine in a simulated cluster. It only creates a Node object and
 * marks it Ready. Idempotent.
 */
export async function createSimulatedMachine(
  client: Client,
  { machine: name, resources, labels, taints }: SimulatedMachine,
): Promise<void> {
  const own = { [simulatedLabel]: 'true', 'kubernetes.io/hostname': name };
  const metadata = { name, labels: { ...own, ...labels } };
  await createIfMissing(client, Node, { metadata, spec: { taints: readTaints(taints.join(), 'taints') } });
  await client.patch(Node, { name }, readyStatus(resources), { subresource: 'status' });
}

interface SimulatedMachine {
  machine: string;
  resources: ResourceList;
  labels: Record<string, string>;
  /** The node's taints, in the syntax of the agent's `--taints` flag. */
  taints: readonly string[];
}

async function write(client: Client, writes: readonly Write[]): Promise<void> {
  for (let from = 0; from < writes.length; from += writesAtOnce)
    await client.transact(writes.slice(from, from + writesAtOnce));
}

/** The controller that updates and deletes the tasks on simulated nodes, as a node agent would. */
export const simulatedTasks: ControllerDefinition = controller(Task)
  .index(Task, nodeIndex, nodeIndexKeys)
  // When a node is added, requeue its tasks. The controller may have observed those tasks before it observed
  // the node.
  .watches(
    Node,
    ({ metadata }, { cache }) => cache(Task).by(nodeIndex, metadata.name).map(keyOf),
    ({ type }) => type === 'added',
  )
  .options({ name: 'simulated-tasks', concurrency: 64 })
  .reconcile(async (task, { cache, client, clock }) => {
    const { metadata, spec } = task;
    const node = spec.nodeName === undefined ? undefined : cache(Node).get(spec.nodeName);
    if (node?.metadata.labels?.[simulatedLabel] === undefined) return undefined;
    const step = decideSimulated(task, clock.now());
    if (step.type === 'none')
      return step.afterMs === undefined ? undefined : { requeueAfterMs: step.afterMs };
    try {
      if (step.type === 'report') await client.updateStatus(Task, { ...task, status: step.status });
      else {
        const { namespace = '', name, uid = '' } = metadata;
        await client.delete(Task, { namespace, name }, { gracePeriodSeconds: 0, preconditions: { uid } });
      }
    } catch (error) {
      if (!hasReason(error, 'Conflict', 'NotFound')) throw error;
    }
    return undefined;
  });

/**
 * The controller that renews the leases of simulated nodes, and marks them ready again if they were declared
 * unreachable.
 */
export const simulatedHeartbeats: ControllerDefinition = controller(Node)
  .options({ name: 'simulated-heartbeats', concurrency: 8 })
  .when(({ type, object }) => type !== 'updated' || isTakenForLost(object))
  .reconcile(async (node, { client, clock }) => {
    const { name, labels = {} } = node.metadata;
    if (labels[simulatedLabel] === undefined) return undefined;
    await renewLease(client, name, microTimestamp(clock.now()));
    if (isTakenForLost(node))
      await client.patch(
        Node,
        { name },
        { type: 'merge', body: { status: { conditions } } },
        { subresource: 'status' },
      );
    return { requeueAfterMs: (leaseDurationSeconds * 1000) / 3 };
  });

function isTakenForLost({ status }: Node): boolean {
  return conditionOf(status.conditions, 'Ready')?.status === 'Unknown';
}

async function renewLease(client: Client, name: string, renewTime: string): Promise<void> {
  const key = { namespace: nodeLeaseNamespace, name };
  const spec = { holderIdentity: name, leaseDurationSeconds, renewTime };
  try {
    await client.patch(Lease, key, { type: 'merge', body: { spec } });
  } catch (error) {
    if (!hasReason(error, 'NotFound')) throw error;
    await client.create(Lease, { metadata: key, spec });
  }
}
