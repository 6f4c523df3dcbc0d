/**
 * The scheduler's in-memory table of all nodes. Each attribute, such as readiness, is stored in one array
 * with an entry per node. A node's index into these arrays is called its slot. The table is updated from
 * watch events and from binds that are still in flight. Plugins read it through the Snapshot interface.
 *
 * A task can be assigned to a node that has no Node object. Either the Node was deleted, or the task's watch
 * event arrived first. Such a node still has a slot, but is not marked as `present`.
 *
 * Invariants:
 * - A node keeps its slot as long as its Node object exists, or any task or volume is counted against it.
 * - A node's used resources are the sum of everything that is counted against it.
 * - free = allocatable − used.
 */

import {
  chooseDevices,
  chosenDeviceShares,
  type DeviceShares,
  gpuMilli,
} from '../../../api/kinds/tasks/devices.ts';
import type { Labels } from '../../../api/meta/label-selector.ts';
import { AffinityTermIndex } from './affinity-term-index.ts';
import { type ClaimState, ClaimTable } from './claim-table.ts';
import { CrashRecord } from './crash-record.ts';
import { DeviceTable } from './device-table.ts';
import { GpuDemandMix, type TypicalDemand } from './gpu-demand.ts';
import { PresenceTable, type TaskChange, type TasksWithIdentity } from './identity-counts.ts';
import { JobTable, versionKeyOf } from './job-table.ts';
import { MachineTimes } from './machine-join-times.ts';
import type { NodeFacts } from './node-facts.ts';
import { byName, type NodeOrder } from './node-order.ts';
import { PortTable } from './port-table.ts';
import { UnitTable } from './reservation-unit-table.ts';
import { Residents } from './residents.ts';
import { Columns, enlarged } from './resource-columns.ts';
import type { Footprint } from './scheduling-task.ts';
import type { ResourceColumns, Snapshot } from './snapshot.ts';
import { TaintSets } from './taint-sets.ts';
import type { Tally } from './tally.ts';
import type { PlacedTaskTerm, TaskIdentity } from './task-identity.ts';
import { Topology } from './topology.ts';

const firstCapacity = 64;

/**
 * The number of recent changes that the node table retains, so that caches can update incrementally. If a
 * cache falls further behind, rereading the whole table is cheaper.
 */
const changesKept = (capacity: number): number => 2 * Math.max(1024, capacity);

const maxTopologies = 1000;

export class NodeTable implements Snapshot {
  size = 0;
  nodeCount = 0;
  capacityGeneration = 0;
  topologyChanges = 0;
  readonly resources = new Map<string, Columns>();
  readonly names: string[] = [];
  readonly labels: Labels[] = [];
  readonly volumeTypes: (readonly string[] | undefined)[] = [];
  readonly runtimeHandlers: (readonly string[] | undefined)[] = [];
  /** The number of nodes that have each runtime handler. A handler that no node has is absent. */
  readonly handlerCounts = new Map<string, number>();
  readonly ignoresTaskResources: boolean[] = [];
  readonly volumeLimits: NodeFacts['volumeLimits'][] = [];
  readonly imageBytes: ReadonlyMap<string, number>[] = [];
  readonly crashes = new CrashRecord();
  readonly #taintSets = new TaintSets(() => this.layout++);
  readonly taintSets = this.#taintSets.all;
  present = new Uint8Array(firstCapacity);
  ready = new Uint8Array(firstCapacity);
  unschedulable = new Uint8Array(firstCapacity);
  provisionsVolumes = new Uint8Array(firstCapacity);
  taintSet = new Int32Array(firstCapacity);
  generation = new Float64Array(firstCapacity);
  factsGeneration = new Float64Array(firstCapacity);
  longLived = new Int32Array(firstCapacity);
  shortLived = new Int32Array(firstCapacity);
  changes = 0;
  layout = 0;
  /**
   * A log of which nodes changed recently. Caches of scheduling results read it so that they recompute only
   * those nodes. Each entry is the index of a node.
   *
   * The log is a ring buffer whose length is a power of two. The nth change is stored at `n % length`.
   */
  #log = new Int32Array(changesKept(firstCapacity));
  #logTasks: (TaskChange | undefined)[] = [];
  #logStart = 0;
  #capacity = firstCapacity;
  /**
   * A reference count for each node: the number of tasks on it plus the number of volumes that take up its
   * disk space. A deleted node's index is reused for another node only after this count drops to 0.
   */
  #tasks = new Int32Array(firstCapacity);
  #rank = new Int32Array(firstCapacity);
  #rankIsStale = false;
  readonly #slots = new Map<string, number>();
  readonly #freeSlots: number[] = [];
  readonly #ports = new PortTable();
  readonly #jobs = new JobTable();
  /** The tasks that are not terminating, by job and by version of a job. */
  readonly #staying = new JobTable();
  readonly #devices = new DeviceTable();
  readonly #gpuDemand = new GpuDemandMix();
  readonly #presence = new PresenceTable();
  readonly #terms = new AffinityTermIndex();
  readonly #topologies = new Map<string, Topology>();
  readonly #namespaces = new Map<string, Labels>();
  readonly claims = new ClaimTable((node, bytes) => this.#chargeDisk(node, bytes));
  readonly units = new UnitTable();
  readonly machines = new MachineTimes(() => this.layout++);
  readonly residents = new Residents();
  readonly #order: NodeOrder;

  constructor(order: NodeOrder = byName) {
    this.#order = order;
  }

  resource(name: string): ResourceColumns | undefined {
    return this.resources.get(name);
  }

  get forgottenChanges(): number {
    return Math.max(this.#logStart, this.changes - this.#log.length);
  }

  changedSlot(number: number): number {
    return this.#log[number & (this.#log.length - 1)]!;
  }

  taskChange(number: number): TaskChange | undefined {
    return this.#logTasks[number & (this.#log.length - 1)];
  }

  tasksByIdentity(): Iterable<TasksWithIdentity> {
    return this.#presence.all();
  }

  termsSelecting(task: TaskIdentity): readonly PlacedTaskTerm[] {
    return this.#terms.selecting(task, this.#namespaces);
  }

  claim(key: string): ClaimState {
    return this.claims.of(key);
  }

  claimsOn(slot: number, volumeType: string): string[] {
    return this.claims.usedOn(this.names[slot] ?? '', volumeType);
  }

  get namespaces(): ReadonlyMap<string, Labels> {
    return this.#namespaces;
  }

  topology(key: string): Topology {
    let topology = this.#topologies.get(key);
    if (!topology) {
      this.#topologies.set(key, (topology = new Topology(key, this.#capacity)));
      for (let slot = 0; slot < this.size; slot++)
        if (this.present[slot] === 1) topology.set(slot, this.labels[slot]);
    }
    return topology;
  }

  /** Tasks can name any label as a topology key, and each topology takes memory and time for every node. */
  dropUnusedTopologies(): void {
    if (this.#topologies.size <= maxTopologies) return;
    for (const [key, { members }] of this.#topologies) {
      if (members.length > 0) continue;
      this.#topologies.delete(key);
      // Invalidate cached results, because they refer to the deleted topology, which is no longer updated.
      this.layout++;
    }
  }

  deviceFree(slot: number, returned?: ReadonlySet<DeviceShares>): readonly number[] {
    return this.#devices.free(slot, returned);
  }

  get gpuDemand(): readonly TypicalDemand[] {
    return this.#gpuDemand.typicals;
  }

  crashesOf(work: string): ReadonlyMap<number, number> {
    const slots = new Map<number, number>();
    for (const [node, attempts] of this.crashes.of(work)) {
      const slot = this.#slots.get(node);
      if (slot !== undefined) slots.set(slot, attempts);
    }
    return slots;
  }

  /**
   * Returns the GPUs that the API server would assign to the task on this node, or undefined if the task
   * requests none. The GPU allocations listed in `returned` are treated as already released.
   */
  devicesFor(
    name: string,
    { requests }: Pick<Footprint, 'requests'>,
    returned?: ReadonlySet<DeviceShares>,
  ): DeviceShares | undefined {
    const milli = requests[gpuMilli] ?? 0;
    if (milli === 0) return undefined;
    const slot = this.#slotFor(name);
    const chosen = chooseDevices(this.#devices.free(slot, returned), milli) ?? [];
    return chosenDeviceShares(this.#devices.names(slot), chosen, milli);
  }

  portHolders(port: string): Iterable<number> {
    return this.#ports.holders(port);
  }

  isPortTaken(port: string, slot: number): boolean {
    return this.#ports.isTaken(port, slot);
  }

  tasksOfJob(job: string): Tally {
    return this.#staying.holders(job);
  }

  tasksOfJobIn(job: string, topology: Topology): Tally {
    return this.#staying.inDomains(job, topology, this.topologyChanges);
  }

  get rank(): Int32Array {
    if (this.#rankIsStale) this.#sortNodes();
    return this.#rank;
  }

  /**
   * Returns the node's row (slot) in the table. A deleted or not yet observed node also has a row while tasks
   * are assigned to it.
   */
  slotOf(name: string): number | undefined {
    return this.#slots.get(name);
  }

  /** Adds or updates the node and returns its row (slot) in the table. */
  setNode(facts: NodeFacts): number {
    const slot = this.#slotFor(facts.name);
    if (this.present[slot] === 0) this.nodeCount++;
    this.present[slot] = 1;
    this.ready[slot] = Number(facts.ready);
    this.unschedulable[slot] = Number(facts.unschedulable);
    this.provisionsVolumes[slot] = Number(facts.provisionsVolumes);
    this.volumeTypes[slot] = facts.volumeTypes;
    this.#setRuntimeHandlers(slot, facts.runtimeHandlers);
    this.ignoresTaskResources[slot] = facts.ignoresTaskResources ?? false;
    this.volumeLimits[slot] = facts.volumeLimits;
    this.claims.noteVolumeTypes(facts.volumeTypes);
    this.machines.set(slot, facts.joinedMs);
    this.taintSet[slot] = this.#taintSets.numberOf(facts.taints);
    this.labels[slot] = facts.labels;
    this.#setDomains(slot, facts.labels);
    this.#devices.setNames(slot, facts.devices);
    this.imageBytes[slot] = facts.images;
    // If a node reports no `pods` limit, allow any number of tasks on it. The API server applies the same
    // rule.
    this.#setAllocatable(slot, { pods: Number.POSITIVE_INFINITY, ...facts.allocatable });
    this.#touch(slot);
    this.factsGeneration[slot] = this.changes;
    this.capacityGeneration++;
    return slot;
  }

  removeNode(name: string): void {
    const slot = this.#slots.get(name);
    if (slot === undefined || this.present[slot] === 0) return;
    this.nodeCount--;
    this.present[slot] = 0;
    this.machines.set(slot, undefined);
    this.#setRuntimeHandlers(slot, undefined);
    this.#setDomains(slot, undefined);
    this.#devices.setNames(slot, []);
    this.#setAllocatable(slot, {});
    this.#touch(slot);
    this.capacityGeneration++;
    this.factsGeneration[slot] = this.changes;
    this.#releaseSlot(slot);
  }

  #setRuntimeHandlers(slot: number, handlers: readonly string[] | undefined): void {
    const counts = this.handlerCounts;
    const change = (handler: string, by: number): void => {
      const count = (counts.get(handler) ?? 0) + by;
      // Whether any node has a handler decides where its Pods may go, so cached results become outdated.
      if (count === 0 || !counts.has(handler)) this.layout++;
      if (count === 0) counts.delete(handler);
      else counts.set(handler, count);
    };
    for (const handler of handlers ?? []) change(handler, 1);
    for (const handler of this.runtimeHandlers[slot] ?? []) change(handler, -1);
    this.runtimeHandlers[slot] = handlers;
  }

  /** Records that a task uses resources, ports, GPUs and PersistentVolumeClaims on the node. */
  charge(name: string, footprint: Footprint): void {
    const { requests, ports, job, devices, claims, gpuDemand, identity, unitUse } = footprint;
    const slot = this.#slotFor(name);
    if (claims) for (const claim of claims) this.claims.take(claim, name);
    if (footprint.directVolumes) this.claims.addDataTask(footprint.directVolumes, name);
    const taken = unitUse ? this.units.change(slot, { use: unitUse, requests }, 1) : requests;
    for (const resource in taken) this.#columns(resource).use(slot, taken[resource] ?? 0);
    for (const port of ports) this.#ports.take(port, slot);
    this.#jobs.take(job, slot);
    this.#countStaying(footprint, slot, true);
    if (devices) this.#devices.charge(slot, devices);
    if (gpuDemand && this.#gpuDemand.change(gpuDemand, 1)) this.layout++;
    this.#tasks[slot]!++;
    (footprint.livesLong ? this.longLived : this.shortLived)[slot]!++;
    this.#terms.add(identity);
    this.#touch(slot, { identity, count: 1, ending: 0 });
  }

  /**
   * Releases the resources, ports, GPUs and PersistentVolumeClaims that a task used on the named node.
   * Returns the node's index. Pass true for `ending` if the task was counted as terminating, so that the
   * node's count of terminating tasks is decremented too.
   */
  discharge(name: string, footprint: Footprint, ending = false): number {
    const { requests, ports, job, devices, claims, gpuDemand, identity, unitUse } = footprint;
    const slot = this.#slotFor(name);
    if (claims) for (const claim of claims) this.claims.release(claim, name);
    if (footprint.directVolumes) this.claims.removeDataTask(footprint.directVolumes, name);
    const given = unitUse ? this.units.change(slot, { use: unitUse, requests }, -1) : undefined;
    if (given) for (const resource in given) this.#columns(resource).use(slot, given[resource] ?? 0);
    else for (const resource in requests) this.#columns(resource).use(slot, -(requests[resource] ?? 0));
    for (const port of ports) this.#ports.giveBack(port, slot);
    this.#jobs.giveBack(job, slot);
    if (!ending) this.#countStaying(footprint, slot, false);
    if (devices) this.#devices.discharge(slot, devices);
    if (gpuDemand && this.#gpuDemand.change(gpuDemand, -1)) this.layout++;
    this.#tasks[slot]!--;
    (footprint.livesLong ? this.longLived : this.shortLived)[slot]!--;
    this.#terms.remove(identity);
    this.#touch(slot, { identity, count: -1, ending: ending ? -1 : 0 });
    this.capacityGeneration++;
    this.#releaseSlot(slot);
    return slot;
  }

  /**
   * Records whether a task on the named node is terminating. Spreading ignores terminating tasks, so
   * this also invalidates the node's cached scheduling results.
   *
   * The change does not count as freeing capacity, because a terminating task still holds its resources.
   */
  markEnding(name: string, footprint: Footprint, ending: boolean): void {
    const slot = this.#slotFor(name);
    this.#countStaying(footprint, slot, !ending);
    this.#touch(slot, { identity: footprint.identity, count: 0, ending: ending ? 1 : -1 });
  }

  #countStaying(footprint: Footprint, slot: number, isAdded: boolean): void {
    if (footprint.job === undefined) return;
    for (const key of [footprint.job, versionKeyOf(footprint)])
      if (isAdded) this.#staying.take(key, slot);
      else this.#staying.giveBack(key, slot);
  }

  setNamespace(name: string, labels: Labels): void {
    if (JSON.stringify(this.#namespaces.get(name)) === JSON.stringify(labels)) return;
    this.#namespaces.set(name, labels);
    this.layout++;
    this.capacityGeneration++;
  }

  /** Invalidates all cached filter results and scores after a plugin has been disabled. */
  invalidateResults(): void {
    this.layout++;
    this.capacityGeneration++;
  }

  /**
   * Invalidates the node's cached scheduling results. Call this method after a change that this table does
   * not detect by itself. An example is a new start time for one of the node's tasks, which affects the
   * choice of tasks to preempt.
   */
  noteChange(name: string): void {
    const slot = this.#slots.get(name);
    if (slot !== undefined) this.#touch(slot);
  }

  /** Records that the cost of preempting the job's tasks has changed, on every node that runs them. */
  noteJob(job: string): void {
    if (this.#jobs.holders(job).counts.size > 0) this.#jobs.changed.add(job);
  }

  /**
   * Brings the preemption cache up to date with changes to jobs. A change to a job's disruption budget
   * can make its tasks better or worse choices for eviction. This method invalidates the cached results
   * of every node that runs a task of such a job.
   *
   * The changes are collected until this call, so that a job that changed many times is processed only once.
   */
  settleJobs(): void {
    for (const job of this.#jobs.changed)
      for (const slot of this.#jobs.holders(job).counts.keys()) this.#touch(slot);
    this.#jobs.changed.clear();
  }

  /**
   * Counts a volume's size against the node's disk space, or releases the space if `bytes` is negative.
   *
   * Like a task, a volume increments the node's reference count. If the Node is deleted, the scheduler
   * therefore keeps its record of the node until the volume is gone too.
   */
  #chargeDisk(name: string, bytes: number): void {
    const slot = this.#slotFor(name);
    this.#columns('ephemeral-storage').use(slot, bytes);
    this.#tasks[slot]! += Math.sign(bytes);
    this.#touch(slot);
    if (bytes > 0) return;
    this.capacityGeneration++;
    this.#releaseSlot(slot);
  }

  #touch(slot: number, change?: TaskChange): void {
    this.generation[slot] = ++this.changes;
    const at = this.changes & (this.#log.length - 1);
    this.#log[at] = slot;
    this.#logTasks[at] = change && this.#presence.change(slot, change);
  }

  #slotFor(name: string): number {
    const known = this.#slots.get(name);
    if (known !== undefined) return known;
    const slot = this.#freeSlots.pop() ?? this.size++;
    if (slot >= this.#capacity) this.#grow();
    this.#slots.set(name, slot);
    this.names[slot] = name;
    this.labels[slot] = {};
    this.imageBytes[slot] = new Map();
    this.#rankIsStale = true;
    return slot;
  }

  #releaseSlot(slot: number): void {
    if (this.present[slot] === 1 || this.#tasks[slot] !== 0) return;
    this.#slots.delete(this.names[slot] ?? '');
    this.names[slot] = '';
    this.#freeSlots.push(slot);
    this.#rankIsStale = true;
  }

  #setAllocatable(slot: number, allocatable: Readonly<Record<string, number>>): void {
    for (const resource in allocatable) this.#columns(resource);
    for (const [resource, columns] of this.resources) columns.offer(slot, allocatable[resource] ?? 0);
  }

  #columns(resource: string): Columns {
    let columns = this.resources.get(resource);
    if (!columns) {
      this.resources.set(resource, (columns = new Columns(this.#capacity)));
      this.layout++;
    }
    return columns;
  }

  #setDomains(slot: number, labels: Labels | undefined): void {
    for (const topology of this.#topologies.values()) if (topology.set(slot, labels)) this.topologyChanges++;
  }

  #sortNodes(): void {
    const slots = [...this.#slots].sort(([left], [right]) => this.#order(left, right));
    for (const [position, [, slot]] of slots.entries()) this.#rank[slot] = position;
    this.#rankIsStale = false;
  }

  #grow(): void {
    this.#capacity *= 2;
    this.present = enlarged(this.present);
    this.ready = enlarged(this.ready);
    this.unschedulable = enlarged(this.unschedulable);
    this.provisionsVolumes = enlarged(this.provisionsVolumes);
    this.taintSet = enlarged(this.taintSet);
    this.generation = enlarged(this.generation);
    this.factsGeneration = enlarged(this.factsGeneration);
    this.#log = new Int32Array(changesKept(this.#capacity));
    this.#logTasks = [];
    this.#logStart = this.changes;
    this.layout++;
    this.#tasks = enlarged(this.#tasks);
    this.longLived = enlarged(this.longLived);
    this.shortLived = enlarged(this.shortLived);
    this.#rank = enlarged(this.#rank);
    for (const columns of this.resources.values()) columns.grow();
    for (const topology of this.#topologies.values()) topology.grow();
  }
}
