/**
 * The read-only view of the node table that scheduling decisions use.
 *
 * Each node is a row, addressed by its slot (0 ≤ slot < size). Each node attribute is a column: a typed array
 * indexed by slot. Plugins loop directly over the columns that they need, so that nothing is allocated or
 * dereferenced per node. Slots of removed nodes are marked `absent` in the filter results (plugin.ts).
 */

import type { Taint } from '../../../api/kinds/nodes/node.ts';
import type { DeviceShares } from '../../../api/kinds/tasks/devices.ts';
import type { Labels } from '../../../api/meta/label-selector.ts';
import type { ClaimState } from './claim-table.ts';
import type { TypicalDemand } from './gpu-demand.ts';
import type { TaskChange, TasksWithIdentity } from './identity-counts.ts';
import type { MachineTimes } from './machine-join-times.ts';
import type { UnitTable } from './reservation-unit-table.ts';
import type { Residents } from './residents.ts';
import type { Tally } from './tally.ts';
import type { PlacedTaskTerm, TaskIdentity } from './task-identity.ts';
import type { Topology } from './topology.ts';

/** The amounts of one resource on all nodes. CPU is in millicores and everything else in whole units. */
export interface ResourceColumns {
  readonly allocatable: Float64Array;
  /** The total requests of the tasks on each node. */
  readonly used: Float64Array;
  /**
   * The free amount of the resource on each node: allocatable − used. It is negative if the node's
   * allocatable amount has dropped below the total requests of its tasks.
   */
  readonly free: Float64Array;
  /** 1 / allocatable, or 0 if the node has none of the resource. Precomputed to avoid a division in scoring loops. */
  readonly inverse: Float64Array;
}

export interface Snapshot {
  /** The upper bound for iterating over the node table: every node's row number (slot) is less than this. */
  readonly size: number;
  /** The number of nodes in the cluster. */
  readonly nodeCount: number;
  readonly names: readonly string[];
  readonly labels: readonly Labels[];
  /** For each index of the per-node arrays, 1 if a node has that index and 0 if the index is unused. */
  readonly present: Uint8Array;
  readonly ready: Uint8Array;
  /** For each row of the node table, 1 if the node is cordoned and 0 otherwise. */
  readonly unschedulable: Uint8Array;
  /** For each node, 1 if the node can provision local volumes for PersistentVolumeClaims. */
  readonly provisionsVolumes: Uint8Array;
  /** For each node, the volume types that it can mount besides the basic ones. */
  readonly volumeTypes: readonly (readonly string[] | undefined)[];
  readonly runtimeHandlers: readonly (readonly string[] | undefined)[];
  /** The number of nodes that have each runtime handler. A handler that no node has is absent. */
  readonly handlerCounts: ReadonlyMap<string, number>;
  /** For each node, whether its agent is too old to enforce task-level resources. */
  readonly ignoresTaskResources: readonly boolean[];
  /** For each node, how many volumes of a type it can use at once. */
  readonly volumeLimits: readonly (readonly { type: string; count: number }[] | undefined)[];
  /** The number of long-running tasks (`restartPolicy: Always`) on each node. All others count as short-lived. */
  readonly longLived: Int32Array;
  readonly shortLived: Int32Array;
  /**
   * `taintSets` lists the distinct combinations of taints that nodes have. `taintSet` holds each node's index
   * into that list, so nodes with the same taints share an entry.
   */
  readonly taintSet: Int32Array;
  readonly taintSets: readonly (readonly Taint[])[];
  /** The total number of changes to the node table. This is also the sequence number of the latest change. */
  readonly changes: number;
  /** For each row of the node table, the sequence number of its latest change. */
  readonly generation: Float64Array;
  /**
   * For each node, the sequence number of the latest change to its Node object. Changes to the node's tasks
   * do not count.
   */
  readonly factsGeneration: Float64Array;
  /**
   * A counter that tells plugins when to discard everything that they have cached about the nodes. Cached
   * data is valid only while the counter keeps the value that it had when the data was computed.
   *
   * The counter is incremented by changes that a cache cannot apply one node at a time. For example, the
   * per-node arrays are reallocated, or a new resource name or a new combination of taints appears.
   */
  readonly layout: number;
  /** Changes up to and including this sequence number have been dropped from the change log. */
  readonly forgottenChanges: number;
  /** Each node's position in the scheduler's tie-breaking order. */
  readonly rank: Int32Array;
  /**
   * The number of changes that may have freed capacity, such as node updates and task removals. As long as
   * this number stays the same, an unschedulable task stays unschedulable.
   */
  readonly capacityGeneration: number;
  /**
   * Looks up an entry in the log of node changes, and returns the index of the node that changed. Caches use
   * the log to recompute only the nodes that changed since their last update.
   *
   * `number` is the entry's sequence number. Old entries are dropped, so the caller must check that the entry
   * is still in the log.
   */
  changedSlot(number: number): number;
  /**
   * Looks up an entry in the log of node changes by its sequence number, and returns what happened to the
   * node's tasks. An example is "one task with these labels was added". Callers use this to update their
   * counts of matching tasks without recounting.
   *
   * Returns undefined if the entry did not change the number of tasks or of terminating tasks, as with an
   * update to the Node object.
   */
  taskChange(number: number): TaskChange | undefined;
  /**
   * The amounts of each resource, by resource name. The amounts are stored in arrays (columns) with one entry
   * per node. Includes every resource that any node offers or any task uses.
   */
  readonly resources: ReadonlyMap<string, ResourceColumns>;
  /**
   * Returns the amounts of one resource, as arrays (columns) with one entry per node. Returns undefined if no
   * node offers the resource and no task uses it.
   */
  resource(name: string): ResourceColumns | undefined;
  readonly units: Pick<UnitTable, 'choose'>;
  /**
   * The nodes that the cluster autoscaler added, and the time at which each joined the cluster.
   *
   * Batch tasks are scored differently in a cluster that has such nodes. All cached plugin results are
   * therefore invalidated when the first one joins or the last one leaves.
   */
  readonly machines: Pick<MachineTimes, 'count' | 'joinedMs'>;
  /** The tasks on each node, with their start times. */
  readonly residents: Pick<Residents, 'on'>;
  /** The container images on each node, with their sizes in bytes. */
  readonly imageBytes: readonly ReadonlyMap<string, number>[];
  /**
   * Returns how often earlier attempts to run a task failed on each node. `work` is a key that is the same
   * for all of those attempts (see `SchedulingTask.work`). The result is keyed by the node's row in the node
   * table, and omits nodes without failures.
   */
  crashesOf(work: string): ReadonlyMap<number, number>;
  /**
   * Returns the free capacity of each GPU on the node, in thousandths of a GPU. The GPU allocations listed in
   * `returned` are treated as already released.
   */
  deviceFree(slot: number, returned?: ReadonlySet<DeviceShares>): readonly number[];
  /** Returns the state of the PersistentVolumeClaim with this `namespace/name`. */
  claim(key: string): ClaimState;
  /** Returns the `namespace/name` of each claim that the node's tasks use, and whose volume has this type. */
  claimsOn(slot: number, volumeType: string): string[];
  /**
   * The most common resource requests among the cluster's GPU tasks, and how frequent each is. Scoring uses
   * the list to avoid leaving GPU fragments that few tasks could use. Empty if the cluster runs no GPU tasks.
   *
   * Whenever the list changes, all cached plugin results are invalidated.
   */
  readonly gpuDemand: readonly TypicalDemand[];
  /**
   * Finds the nodes on which a host port is unavailable, because that port or a conflicting one is in use.
   * Returns the rows of those nodes in the node table. `port` must be formatted by hostPortKey.
   */
  portHolders(port: string): Iterable<number>;
  isPortTaken(port: string, slot: number): boolean;
  /**
   * Returns the number of tasks of a job (`namespace/name`) on each node, by node table row. Terminating tasks do
   * not count. With a key from `versionKeyOf`, only the tasks of one template count.
   */
  tasksOfJob(job: string): Tally;
  /** Returns the number of a job's tasks in each topology domain. Domain -1 holds the nodes without the label. */
  tasksOfJobIn(job: string, topology: Topology): Tally;
  /** Returns all placed tasks, grouped by identity (namespace, labels and affinity terms). */
  tasksByIdentity(): Iterable<TasksWithIdentity>;
  /**
   * Returns the inter-task affinity terms that select the given task. The terms come from the tasks that are
   * already on nodes. Each distinct term is returned once, in a stable order.
   */
  termsSelecting(task: TaskIdentity): readonly PlacedTaskTerm[];
  topology(key: string): Topology;
  /**
   * A counter that is incremented when a node joins a topology domain, leaves one or moves to another. Any
   * such change invalidates results that were computed per domain.
   */
  readonly topologyChanges: number;
  /** Drops the cached topologies that have no node, once there are many. Call it only between scheduling decisions. */
  dropUnusedTopologies(): void;
  /** The labels of each known namespace. */
  readonly namespaces: ReadonlyMap<string, Labels>;
}
