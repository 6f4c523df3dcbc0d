/**
 * The end of a container: the signals that bring it about, and what is done about one that has ended. Part of the
 * runner's turn: it changes the record only while one of its methods runs.
 */

import type { Happening } from '../../client/event-recorder.ts';
import type { Clock } from '../../lib/clock.ts';
import { forgetLastWords, lastWords } from '../hooks/termination.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { Runtime } from '../runtime/runtime.ts';
import type { TaskVolumes } from '../volumes/task-volumes.ts';
import { decideEnd } from './decide-end.ts';
import { stopOf } from './task-order.ts';
import { type ContainerRecord, containerSpec, type TaskRecord, type Termination } from './task-record.ts';
import { refused } from './terminations.ts';

export interface ContainerEndOptions {
  runtime: Pick<Runtime, 'signal' | 'delete'>;
  node: NodeFacts;
  volumes: Pick<TaskVolumes, 'release'>;
  save: () => Promise<void>;
  onEvent: (type: Happening['type'], reason: string, message: string) => void;
  clock: Clock;
}

export class ContainerEnd {
  readonly #record: TaskRecord;
  readonly #options: ContainerEndOptions;

  constructor(record: TaskRecord, options: ContainerEndOptions) {
    this.#record = record;
    this.#options = options;
  }

  /** `TERM` stands for whatever asks this container to end. */
  async signal(container: ContainerRecord, signal: 'TERM' | 'KILL'): Promise<void> {
    const { runtime, node, clock, onEvent, save } = this.#options;
    const { life } = container;
    if (life.state !== 'running') return;
    // Written down after it was sent: an agent that dies in between sends it again.
    const { stopSignal = 'TERM' } = container;
    // An executor that listens is asked by name: it ends its tasks first.
    const isAsked = signal === 'TERM' && (node.executors?.shutDown(this.#record.uid) ?? false);
    if (!isAsked) await runtime.signal(life.cid, signal === 'TERM' ? stopSignal : signal);
    if (life.signalledAtMs !== undefined) return;
    life.signalledAtMs = clock.now();
    const grace = `with ${stopOf(this.#record, container)?.graceSeconds ?? 0} s of grace`;
    const why = life.stop ? `: ${life.stop.message}` : '';
    onEvent('Normal', 'Killing', `stopping container ${container.name}, ${grace}${why}`);
    await save();
  }

  /** It has ended: it is over, or waits for its restart. */
  async settle(container: ContainerRecord, end: Termination): Promise<void> {
    const { node, clock, onEvent } = this.#options;
    const record = this.#record;
    const { cid, exitCode } = end;
    const spec = containerSpec(record, container);
    const words = await lastWords({
      node,
      record,
      container: spec,
      containerRecord: container,
      cid,
      exitCode,
    });
    const facts = { end, lastWords: words, nowMs: clock.now() };
    const { changes, warnings } = decideEnd(record, container, facts);
    Object.assign(container, changes);
    for (const { reason, message } of warnings) onEvent('Warning', reason, message);
    await this.remove(cid);
  }

  /** It never ran, or waited for its restart, when the task was told to end. */
  async abandon(container: ContainerRecord): Promise<void> {
    const { clock, save } = this.#options;
    const termination = container.last ?? refused('', { reason: 'ContainerNotStarted' }, clock.now());
    container.life = { state: 'ended', termination };
    await save();
  }

  /** What is left of a container that the record names no more. */
  async remove(cid: string): Promise<void> {
    const { runtime, node, volumes, save } = this.#options;
    // A disk too full for the record may be full of what the container wrote: that goes in any case.
    await save();
    await runtime.delete(cid);
    await volumes.release(cid);
    await forgetLastWords({ node, record: this.#record, cid });
  }
}
