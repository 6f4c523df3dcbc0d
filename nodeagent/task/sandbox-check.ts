/**
 * What the containers of a task share, looked at once by an agent that finds the task: its own network, and the memory
 * its volumes may be in. If one was lost while no agent looked, what still runs ends, and the task begins anew with its
 * init containers, as kubelet does when a sandbox is lost.
 */

import type { Happening } from '../../client/event-recorder.ts';
import type { Clock } from '../../lib/clock.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import { beginAnew } from './task-order.ts';
import { isOver, type Loss, liveCid, type TaskRecord } from './task-record.ts';

export interface SandboxCheckOptions {
  node: Pick<NodeFacts, 'networks' | 'bootId'>;
  save: () => Promise<void>;
  onEvent: (type: Happening['type'], reason: string, message: string) => void;
  clock: Clock;
}

const rebooted: Loss = { reason: 'StoppedWithMachine', message: 'stopped with its machine' };

export class SandboxCheck {
  readonly #record: TaskRecord;
  readonly #options: SandboxCheckOptions;
  #isDue = true;

  constructor(record: TaskRecord, options: SandboxCheckOptions) {
    this.#record = record;
    this.#options = options;
  }

  async attend(): Promise<void> {
    if (this.#isDue) {
      this.#isDue = false;
      await this.#look();
    }
    const { lost, containers } = this.#record;
    if (!lost || containers.some(liveCid)) return;
    beginAnew(this.#record);
    await this.#options.save();
  }

  async #look(): Promise<void> {
    const record = this.#record;
    const { bootId = '' } = this.#options.node;
    const hasRebooted = record.bootId !== undefined && record.bootId !== bootId;
    record.bootId = bootId;
    // What ends may be half removed already; and who stopped the whole node has said so.
    if (record.stop || isOver(record) || record.lost) return;
    if (hasRebooted) record.lost = rebooted;
    // A task that is new here gets its network later.
    else if (record.address !== undefined) await this.#checkNetwork();
  }

  async #checkNetwork(): Promise<void> {
    const { node, save, onEvent, clock } = this.#options;
    const { uid, task, containers } = this.#record;
    const problem = await node.networks?.check(uid);
    if (problem === undefined) return;
    const message = `the task's network is broken, its containers start anew in a new one: ${problem}`;
    onEvent('Warning', 'SandboxChanged', message);
    const { terminationGracePeriodSeconds: graceSeconds } = task.spec;
    for (const { life } of containers)
      if (life.state === 'running')
        life.stop ??= { sinceMs: clock.now(), graceSeconds, message, isInterruption: true };
    this.#record.lost = { reason: 'SandboxChanged', message };
    await save();
    // Only now: an agent killed before finds it broken once more.
    await node.networks?.giveUp(uid);
  }
}
