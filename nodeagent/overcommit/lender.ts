/**
 * Lends what tasks of the higher bands reserve and do not use:
 *
 *   every measurement   use of owners → forecasts → what can be lent → the node's status
 *   every second        memory that is left → lent tasks that end, before an owner or the kernel has to wait
 *
 * What it has learnt outlives the agent, in a file; without it the node lends nothing until it has learnt again.
 */
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { usualCaution, usualFading } from '../../api/kinds/autoscaling/usage-forecast.ts';
import { takenRoom } from '../../api/kinds/reservations/taken-room.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { lentNames, ownsItsRoom } from '../../api/kinds/scheduling/reclaimed-resources.ts';
import type { ResourceAmounts, ResourceList } from '../../api/meta/quantity.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { Cgroups } from '../cgroup/cgroups.ts';
import type { TaskUsage, UsageSampler } from '../stats/usage-sampler.ts';
import { type Amounts, quantities } from '../stats/usage-window.ts';
import { type Eviction, isOver, type TaskRecord } from '../task/task-record.ts';
import {
  type Guest,
  type MemoryView,
  type Return,
  returnCpu,
  returnMemory,
  starvingSince,
} from './decide-return.ts';
import { afterEnd, afterTime, type Margin, newMargin } from './margin.ts';
import { type Forecasts, followed, nothing, type Owner, reclaimable, told } from './reclaimable.ts';
import { unusedUnits } from './unit-room.ts';

export interface LenderOptions {
  /** After this time a task that uses less is expected to use half as much more than it does. */
  halfLifeMs: number;
  /** Ends of lent tasks, for each day that one runs. */
  endsPerDay: number;
  /** What all tasks may have of the node. */
  allocatable: Amounts;
  /** So much memory is to be left, or evictions begin. */
  reserveBytes: number;
  /** What all tasks together may use before the kernel ends some, and what the machine has left. */
  memoryBytes: number;
  availableBytes: () => Promise<number | undefined>;
  cgroups: Pick<Cgroups, 'usage'>;
  /** Parent of the tasks' groups. */
  cgroupParent: string;
  usage: Pick<UsageSampler, 'tasks'>;
  records: () => readonly TaskRecord[];
  /** All that are bound to the node, units of reservations among them. */
  bound?: () => readonly Task[];
  evict: (uid: string, eviction: Eviction, graceSeconds?: number) => void;
  /** Something else can be lent now. */
  onChange: () => void;
  /** Where to remember what was learnt. */
  directory: string;
  logger: Logger;
  clock?: Clock;
}

interface Learnt {
  forecasts: Forecasts;
  margin: Margin;
  /** What the node's status says. */
  told: Amounts;
}

/** For little swings: those that surge have the room that stays unlent. */
const forecastMargin = 0.1;
const watchMs = 1000;
const saveMs = 5 * 60_000;

export class Lender {
  readonly #options: LenderOptions;
  readonly #clock: Clock;
  readonly #watch: Loop;
  readonly #saving: Loop;
  /** From the clock that never jumps to the times of what was learnt. */
  readonly #offsetMs: number;
  #learnt: Learnt;
  #before: MemoryView | undefined;
  #starvingSince: number | undefined;

  constructor(options: LenderOptions, learnt?: Learnt) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#learnt = learnt ?? { forecasts: {}, margin: newMargin(this.#clock.now()), told: nothing };
    // Peaks fade only while somebody measures: not when the clock is set, nor while no agent runs.
    this.#offsetMs = this.#learnt.margin.atMs - this.#clock.monotonicMs();
    const loop = { clock: this.#clock, logger: options.logger };
    this.#watch = new Loop({ ...loop, name: 'lent-memory', intervalMs: watchMs, step: () => this.watch() });
    this.#saving = new Loop({ ...loop, name: 'lending-file', intervalMs: saveMs, step: () => this.#save() });
  }

  /** With what an agent before this one has learnt. */
  static async open(options: LenderOptions): Promise<Lender> {
    return new Lender(options, await learntIn(options.directory));
  }

  start(): void {
    this.#watch.start();
    this.#saving.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#watch.stop(), this.#saving.stop()]);
    await this.#save().catch(() => {});
  }

  /** For the node's status. */
  get reclaimable(): ResourceList {
    return quantities(this.#learnt.told);
  }

  /** After a measurement. */
  follow(): void {
    const {
      usage,
      records,
      bound = () => [],
      allocatable,
      halfLifeMs,
      endsPerDay: budget,
      onChange,
    } = this.#options;
    const atMs = this.#clock.monotonicMs() + this.#offsetMs;
    const measured = new Map(usage.tasks().map((task) => [task.record.uid, task]));
    const live = records().filter((record) => !isOver(record));
    const owners = live.filter(isOwner).map((record) => ownerOf(record, measured.get(record.uid)));
    const guests = guestsOf(live, measured);
    const fading = { ...usualFading, peakHalfLifeMs: halfLifeMs };
    const margin = afterTime(this.#learnt.margin, { atMs, guests: guests.length, budget });
    const forecasts = followed(this.#learnt.forecasts, owners, { atMs, fading });
    const caution = { ...usualCaution, margin: forecastMargin, surging: margin.surging };
    const before = this.#learnt.told;
    const [idle, kept] = [reclaimable(forecasts, owners, caution), unusedUnits(bound())];
    const lendable = {
      cpuMilli: idle.cpuMilli + kept.cpuMilli,
      memoryBytes: idle.memoryBytes + kept.memoryBytes,
    };
    const next = told(before, lendable, allocatable);
    this.#learnt = { forecasts, margin, told: next };
    if (next.cpuMilli !== before.cpuMilli || next.memoryBytes !== before.memoryBytes) onChange();
    this.#returnCpu(live, measured, guests);
  }

  #returnCpu(
    live: readonly TaskRecord[],
    measured: ReadonlyMap<string, TaskUsage>,
    guests: readonly Guest[],
  ): void {
    const usedMilli = live
      .filter((record) => !isLent(record))
      .reduce((sum, { uid }) => sum + (measured.get(uid)?.measured.cpuMilli ?? 0), 0);
    const now = {
      atMs: this.#clock.monotonicMs(),
      leftMilli: this.#options.allocatable.cpuMilli - usedMilli,
      requestedMilli: requestsOf(live)[lentNames.cpu] ?? 0,
    };
    this.#starvingSince = starvingSince(now, this.#starvingSince);
    const back = returnCpu(now, { since: this.#starvingSince, guests });
    if (!back) return;
    this.#starvingSince = now.atMs;
    this.#end(back);
  }

  async watch(): Promise<void> {
    const { records, cgroups, cgroupParent, availableBytes, memoryBytes, reserveBytes } = this.#options;
    const live = records().filter((record) => !isOver(record));
    const lent = live.filter(isLent);
    if (lent.length === 0) {
      this.#before = undefined;
      return;
    }
    const available = await availableBytes();
    const used = cgroups.usage(cgroupParent).workingSetBytes;
    const guests = lent.map((record) => guestOf(record, cgroups.usage(`${cgroupParent}/${record.uid}`)));
    const left = memoryBytes - used;
    const now: MemoryView = {
      atMs: this.#clock.monotonicMs(),
      leftBytes: Math.min(left, available ?? left),
      ownersBytes: used - guests.reduce((sum, guest) => sum + guest.memoryBytes, 0),
      requestedBytes: requestsOf(live)['memory'] ?? 0,
    };
    const back = returnMemory(now, {
      guests,
      reserveBytes,
      ...(this.#before ? { before: this.#before } : {}),
    });
    this.#before = now;
    if (!back) return;
    this.#lendNoMemory();
    this.#end(back);
  }

  /** Until the next measurement: forecasts know nothing of the surge yet, and the task's next attempt would come to the same room. */
  #lendNoMemory(): void {
    const { told: before } = this.#learnt;
    if (before.memoryBytes === 0) return;
    this.#learnt = { ...this.#learnt, told: { ...before, memoryBytes: 0 } };
    this.#options.onChange();
  }

  #end({ uid, graceSeconds, message }: Return): void {
    const { evict, endsPerDay, logger } = this.#options;
    logger.info({ uid, message }, 'a lent task ends');
    this.#learnt = { ...this.#learnt, margin: afterEnd(this.#learnt.margin, endsPerDay) };
    evict(uid, { reason: 'RoomReclaimed', message }, graceSeconds);
  }

  async #save(): Promise<void> {
    const file = fileIn(this.#options.directory);
    await writeFile(`${file}.new`, JSON.stringify(this.#learnt));
    await rename(`${file}.new`, file);
  }
}

function fileIn(directory: string): string {
  return join(directory, 'lending.json');
}

/** Undefined: there is nothing, or nothing that can be read; it is learnt again. */
async function learntIn(directory: string): Promise<Learnt | undefined> {
  try {
    const {
      forecasts,
      margin,
      told: before,
    } = JSON.parse(await readFile(fileIn(directory), 'utf8')) as Learnt;
    const numbers = [margin.ends, margin.taskDays, margin.atMs, before.cpuMilli, before.memoryBytes];
    if (!forecasts || !numbers.every(Number.isFinite)) return undefined;
    // Agents of earlier versions did not say how many may surge.
    const known = Number.isFinite(margin.surging) ? margin : newMargin(margin.atMs);
    return { forecasts, margin: known, told: before };
  } catch {
    return undefined;
  }
}

function isLent({ task }: TaskRecord): boolean {
  return task.spec.lent === true;
}

/** Its requests are its own: what it does not use is still promised to it. */
function isOwner({ task }: TaskRecord): boolean {
  return ownsItsRoom(task.spec);
}

/** By the names of the room they are of. */
function requestsOf(records: readonly TaskRecord[]): ResourceAmounts {
  return takenRoom(records.map(({ task }) => task));
}

function ownerOf(record: TaskRecord, usage: TaskUsage | undefined): Owner {
  const { cpu: cpuMilli = 0, memory: memoryBytes = 0 } = requestsOf([record]);
  const used = usage?.measured.cpuMilli;
  const measured = usage?.measured.usage.workingSetBytes ?? 0;
  return {
    uid: record.uid,
    requests: { cpuMilli, memoryBytes },
    ...(used === undefined ? {} : { used: { cpuMilli: used, memoryBytes: measured } }),
  };
}

function guestsOf(live: readonly TaskRecord[], measured: ReadonlyMap<string, TaskUsage>): Guest[] {
  return live.filter(isLent).flatMap((record) => {
    const usage = measured.get(record.uid)?.measured.usage;
    return usage ? [guestOf(record, usage)] : [];
  });
}

function guestOf(
  record: TaskRecord,
  { workingSetBytes, cpuNanos }: { workingSetBytes: number; cpuNanos: number },
): Guest {
  return {
    uid: record.uid,
    priority: record.task.spec.priority ?? 0,
    requestedMemoryBytes: requestsOf([record])[lentNames.memory] ?? 0,
    memoryBytes: workingSetBytes,
    workNanos: cpuNanos,
    isEnding: record.stop !== undefined,
  };
}
