/**
 * The cluster as the scheduler believes it to be: the node table, kept up by watch events and by the
 * scheduler's own binds, which count from the moment they are decided (kube-scheduler's assume cache), and
 * by the rooms it keeps for preemptors while their victims end (its nominated nodes).
 *
 * Invariant: a task's footprint is charged to at most one node: from its assume or the first word of its
 * bind, until it is over, gone, or its bind has failed. A room is charged until it is given up.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Node } from '../api/kinds/nodes/node.ts';
import type { DeviceShares } from '../api/kinds/tasks/devices.ts';
import type { Task } from '../api/kinds/tasks/task.ts';
import { isServing, isTerminal } from '../api/kinds/tasks/task-phase.ts';
import type { Labels } from '../api/meta/label-selector.ts';
import { type KeptRoom, KeptRooms } from './backfill/kept-rooms.ts';
import { ClusterClaims } from './cluster-claims.ts';
import { type Budget, Budgets } from './core/budgets.ts';
import { hasCrashed, workOf } from './core/cell/crash-record.ts';
import { helpfulChanges, type NodeFacts, nodeFacts } from './core/cell/node-facts.ts';
import { byName, type NodeOrder } from './core/cell/node-order.ts';
import { NodeTable } from './core/cell/node-table.ts';
import type { Resident, Residents } from './core/cell/residents.ts';
import { footprintOf, type SchedulingTask } from './core/cell/scheduling-task.ts';
import type { Snapshot } from './core/cell/snapshot.ts';
import { Gangs } from './core/gangs.ts';
import type { ClusterEvent } from './core/plugin.ts';
import {
  areAlike,
  assumedOn,
  boundTo,
  freedBy,
  type PlacedTask,
  roomFor,
  specVersionOf,
  startedMsOf,
} from './placed-task.ts';

/** What is to be undone if it does not stand, and who is to be told if it does. */
interface Attempt {
  undo: (() => void)[];
  events: ClusterEvent[];
}

export class ClusterState {
  readonly residents: Residents;
  readonly gangs = new Gangs();
  readonly budgets = new Budgets();
  readonly claims: ClusterClaims;
  readonly #table: NodeTable;
  readonly #nodes = new Map<string, NodeFacts>();
  /** By uid: a name may come back, a task does not. */
  readonly #placed = new Map<string, PlacedTask>();
  readonly rooms: KeptRooms;
  #attempt: Attempt | undefined;
  readonly #tell: (event: ClusterEvent) => void;
  readonly #onRoom: (key: string) => void;

  /** `onEvent` hears of everything that may make room; `onRoom` of tasks whose kept room is ready, or lost. */
  constructor(
    onEvent: (event: ClusterEvent) => void,
    onRoom: (key: string) => void = () => {},
    order: NodeOrder = byName,
  ) {
    this.#table = new NodeTable(order);
    this.residents = this.#table.residents;
    this.rooms = new KeptRooms({ table: this.#table, residents: this.residents, placed: this.#placed });
    this.#tell = onEvent;
    this.#onRoom = onRoom;
    this.claims = new ClusterClaims(this.#table.claims, {
      onEvent: (event) => this.#onEvent(event),
      onFree: (node) => this.announceFree(node),
    });
  }

  get snapshot(): Snapshot {
    return this.#table;
  }

  /**
   * Runs `act`, which assumes tasks and keeps or gives up rooms; unless it gives true, all of that is undone,
   * and nobody hears of it.
   */
  attempt(act: () => boolean): boolean {
    const outer = this.#attempt;
    const attempt: Attempt = { undo: [], events: [] };
    const { reliefs } = this.#table;
    let stands = false;
    this.#attempt = attempt;
    try {
      stands = act();
    } finally {
      if (!stands) {
        // What undoing adds to the attempt is of no account.
        for (const undo of attempt.undo.splice(0).reverse()) undo();
        this.#table.reliefs = reliefs;
      }
      this.#attempt = outer;
    }
    if (stands) outer?.undo.push(...attempt.undo);
    if (stands) for (const event of attempt.events) this.#onEvent(event);
    return stands;
  }

  #onEvent(event: ClusterEvent): void {
    if (this.#attempt) {
      this.#attempt.events.push(event);
      return;
    }
    this.#tell(event);
    if (event.type === 'TaskReleased') this.#tellKeepers(event.slot);
  }

  setNode(node: Node | NodeFacts): void {
    const facts = 'metadata' in node ? nodeFacts(node) : node;
    const before = this.#nodes.get(facts.name);
    if (before && isDeepStrictEqual(before, facts)) return;
    this.#nodes.set(facts.name, facts);
    const slot = this.#table.setNode(facts);
    if (!before) {
      this.#onEvent({ type: 'NodeAdded', slot });
      return;
    }
    const changes = helpfulChanges(before, facts);
    if (changes.size > 0) this.#onEvent({ type: 'NodeChanged', slot, changes });
    // It may not be for those any more that room is kept for there.
    for (const { key } of this.rooms.keepersOn(slot)) this.#onRoom(key);
  }

  removeNode(name: string): void {
    this.#nodes.delete(name);
    const slot = this.#table.slotOf(name);
    this.#table.removeNode(name);
    for (const { key } of this.rooms.keepersOn(this.#table.slotOf(name))) this.#onRoom(key);
    if (slot !== undefined) this.#onEvent({ type: 'NodeRemoved', slot });
  }

  /** A plugin was switched off: what it said counts no more. */
  voidAnswers(): void {
    this.#table.voidAnswers();
  }

  /** Tasks may be selected by the labels of their namespaces. */
  setNamespace(name: string, labels: Labels): void {
    this.#table.setNamespace(name, labels);
  }

  /** Undefined: the job sets no limit to disruptions. */
  setBudget(job: string, budget: Budget | undefined): void {
    if (this.budgets.set(job, budget)) this.#table.noteJob(job);
  }

  /** How many of the job's tasks have, as its status says: they may be deleted. */
  setSucceeded(job: string, count: number): void {
    if (this.gangs.setSucceeded(job, count)) this.#table.noteJob(job);
  }

  /** Enters into the change log what has become of gangs and budgets, for those who remember victims. */
  settleJobs(): void {
    this.#table.settleJobs();
  }

  /** The decision stands, the bind is on its way. */
  assume(task: SchedulingTask, node: string): void {
    const devices = this.#table.devicesFor(node, task);
    const own = devices ? { ...task, devices } : task;
    const unit = this.#unitFor(task, node);
    const placed = assumedOn(node, unit === undefined ? own : { ...own, unitUse: { unit } });
    this.#place(placed);
    this.#attempt?.undo.push(() => this.#takeOff(placed));
  }

  #unitFor({ reservation, requests }: SchedulingTask, node: string): string | undefined {
    if (reservation === undefined) return undefined;
    return this.#table.units.choose(this.#table.slotOf(node) ?? -1, reservation, requests);
  }

  isAssumed(uid: string): boolean {
    return this.#placed.get(uid)?.assumed ?? false;
  }

  /** The bind failed. Nothing happens if the task was seen bound meanwhile. */
  forget(uid: string): void {
    if (this.isAssumed(uid)) this.#release(uid);
  }

  placedTask(uid: string): PlacedTask | undefined {
    return this.#placed.get(uid);
  }

  /** As if the task were gone, for an attempt. */
  setAside(uid: string): void {
    const placed = this.#placed.get(uid);
    if (!placed || !this.#attempt) return;
    this.#takeOff(placed);
    this.#attempt.undo.push(() => this.#place(placed));
  }

  /** A bound task as the API server has it. Tasks on a node nobody hears from still hold what they have. */
  setTask(task: Task): void {
    const { uid = '' } = task.metadata;
    const { nodeName } = task.spec;
    const work = hasCrashed(task) ? workOf(task) : undefined;
    if (work !== undefined && nodeName !== undefined) this.#table.crashes.note(work, nodeName, uid);
    if (nodeName === undefined || isTerminal(task.status.phase)) {
      this.#release(uid);
      const { gang, job } = footprintOf(task);
      if (gang && job !== undefined && task.status.phase === 'Succeeded')
        this.gangs.set(job, uid, 'succeeded');
      return;
    }
    const placed = this.#placed.get(uid);
    if (placed?.node === nodeName && this.#isAsBefore(placed, task)) {
      placed.assumed = false;
      placed.task = task;
      placed.serving = isServing(task);
      this.#countIn(placed);
      this.#countAvailable(placed);
      this.#update(placed, task);
      return;
    }
    // Somebody else bound it, elsewhere than assumed; or it has another size, other devices or labels.
    this.#release(uid);
    const own = boundTo(nodeName, task);
    own.ending ||= placed?.node === nodeName && placed.ending;
    this.#place(own);
    this.#countAvailable(own);
  }

  #isAsBefore(placed: PlacedTask, task: Task): boolean {
    const version = specVersionOf(task);
    const hasLabels = isDeepStrictEqual(placed.identity.labels, task.metadata.labels ?? {});
    if (!hasLabels || (placed.specVersion !== version && !areAlike(placed.footprint, footprintOf(task))))
      return false;
    placed.specVersion = version;
    return true;
  }

  removeTask(uid: string): void {
    this.#release(uid);
    this.gangs.remove(uid);
  }

  /** Sets room aside for a task; from now on it counts as taken. */
  keepRoom(room: KeptRoom): void {
    this.#addRoom(room);
    this.#attempt?.undo.push(() => this.giveUpRoom(room.task.uid));
  }

  #addRoom(room: KeptRoom): void {
    const { node, task, awaited } = room;
    const returned = new Set<DeviceShares>();
    for (const uid of awaited) {
      const placed = this.#placed.get(uid);
      if (placed?.devices) returned.add(placed.devices);
    }
    const devices = this.#table.devicesFor(node, task, returned);
    const { unitUse: _unit, ...plain } = task;
    const own = devices || task.unitUse ? { ...plain, ...(devices ? { devices } : {}) } : task;
    this.rooms.set(task.uid, { ...room, task: own });
    this.#table.charge(node, own);
    this.residents.add(this.#table.slotOf(node)!, roomFor(own));
  }

  /** The task needs no room any more: whoever waits may have it. */
  dropRoom(uid: string): void {
    const room = this.giveUpRoom(uid);
    if (room) this.announceFree(room.node);
  }

  /** Something of the node is free that was a kept room. */
  announceFree(node: string): void {
    const slot = this.#table.slotOf(node);
    if (slot !== undefined) this.#onEvent({ type: 'TaskReleased', slot });
  }

  /** Gives up the room kept for a task, and gives what it was, so that it can be kept again; tells nobody. */
  giveUpRoom(uid: string): KeptRoom | undefined {
    const room = this.rooms.get(uid);
    if (!room) return undefined;
    this.#attempt?.undo.push(() => this.#addRoom(room));
    this.rooms.delete(uid);
    this.residents.remove(this.#table.slotOf(room.node) ?? -1, uid);
    this.#table.discharge(room.node, room.task);
    return room;
  }

  /** The task was told to end, or that failed. */
  setEnding(uid: string, ending: boolean): void {
    const placed = this.#placed.get(uid);
    if (!placed || placed.ending === ending) return;
    placed.ending = ending;
    if (ending) this.#countOut(placed);
    else this.#countIn(placed);
    this.#countAvailable(placed);
    this.#attempt?.undo.push(() => this.setEnding(uid, !ending));
    this.#table.markEnding(placed.node, placed.footprint, ending);
    this.#announceChanged(placed);
  }

  #update(placed: PlacedTask, task: Task): void {
    const startedMs = startedMsOf(task);
    const ending = placed.ending || task.metadata.deletionTimestamp !== undefined;
    if (placed.startedMs === startedMs && placed.ending === ending) return;
    placed.startedMs = startedMs;
    this.setEnding(placed.uid, ending);
    this.#table.noteChange(placed.node);
  }

  #place(placed: PlacedTask): void {
    const { uid, node, footprint } = placed;
    this.#placed.set(uid, placed);
    this.#countIn(placed);
    this.#table.charge(node, footprint);
    if (placed.ending) this.#table.markEnding(node, footprint, true);
    const slot = this.#table.slotOf(node)!;
    this.residents.add(slot, placed);
    this.#settleUnit(slot, placed);
    this.#onEvent({ type: 'TaskPlaced', slot, identity: footprint.identity });
  }

  #release(uid: string): void {
    const placed = this.#placed.get(uid);
    if (!placed) return;
    const slot = this.#takeOff(placed);
    const { identity, priority } = placed;
    this.#onEvent({ type: 'TaskReleased', slot, identity, priority });
  }

  /** Gives the slot it was on. */
  #takeOff(placed: PlacedTask): number {
    const { uid, node, footprint, ending } = placed;
    this.#placed.delete(uid);
    this.#countOut(placed);
    this.#setAvailable(placed, false);
    this.residents.remove(this.#table.slotOf(node) ?? -1, uid);
    const slot = this.#table.discharge(node, footprint, ending);
    this.#settleUnit(slot, placed);
    return slot;
  }

  /** The end of a unit frees what no task uses of it; the end of a task in a unit only what it has beside that. */
  #settleUnit(slot: number, { footprint: { unitUse } }: PlacedTask): void {
    if (!unitUse) return;
    const left = this.#table.units.left(slot, unitUse.unit);
    for (const { uid } of this.residents.on(slot)) {
      const placed = this.#placed.get(uid);
      if (placed?.footprint.unitUse?.unit === unitUse.unit) placed.requests = freedBy(placed.footprint, left);
    }
  }

  #countOut({ uid, footprint: { gang, job } }: PlacedTask): void {
    this.gangs.remove(uid);
    if (gang && job !== undefined) this.#table.noteJob(job);
  }

  #countIn({ uid, footprint: { gang, job }, assumed, ending }: PlacedTask): void {
    if (!gang || job === undefined || ending) return;
    if (this.gangs.set(job, uid, assumed ? 'assumed' : 'bound')) this.#table.noteJob(job);
  }

  #countAvailable(placed: PlacedTask): void {
    this.#setAvailable(placed, placed.serving && !placed.ending);
  }

  #setAvailable({ uid, job }: Resident, available: boolean): void {
    if (job !== undefined && this.budgets.setAvailable(job, uid, available)) this.#table.noteJob(job);
  }

  /** On its way out it counts no more where such tasks do not; taken back, others wait for it in vain. */
  #announceChanged({ node, identity, priority }: PlacedTask): void {
    const slot = this.#table.slotOf(node);
    if (slot !== undefined) this.#onEvent({ type: 'TaskReleased', slot, identity, priority });
  }

  #tellKeepers(slot: number): void {
    for (const { key, uid } of this.rooms.keepersOn(slot))
      if (this.rooms.isReady(uid) || !this.rooms.isAwaiting(this.rooms.get(uid)!)) this.#onRoom(key);
  }
}
