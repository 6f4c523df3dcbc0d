/**
 * Runs many concurrent watches in a separate process (watcher-process.ts), so that the CPU cost of reading
 * events is measured separately from the cost of serving them.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { sleep, systemClock } from '../../lib/clock.ts';
import { cpuSeconds } from './process-usage.ts';
import type { WatcherReport } from './watcher-process.ts';

const timeoutMs = 15_000;

export class Watchers {
  readonly #process: ChildProcess;
  #heard: WatcherReport = { delivered: 0, fewest: 0, lateMs: [] };
  lateMs: number[] = [];

  private constructor(process: ChildProcess) {
    this.#process = process;
    process.on('message', (heard: WatcherReport) => {
      this.#heard = heard;
      this.lateMs.push(...heard.lateMs);
    });
  }

  /** Starts `count` watchers against the cluster in `kubeconfig`, and resolves when all are connected. */
  static async open(kubeconfig: string, count: number): Promise<Watchers> {
    const child = fork(join(import.meta.dirname, 'watcher-process.ts'), [kubeconfig, `${count}`]);
    const watchers = new Watchers(child);
    await new Promise((resolve, reject) => {
      child.once('message', resolve);
      child.once('exit', (code) => reject(new Error(`the watcher process exited with code ${code}`)));
    });
    return watchers;
  }

  /** The total number of events that all watchers have received. */
  get delivered(): number {
    return this.#heard.delivered;
  }

  /** The number of events that the slowest watcher has received. */
  get fewest(): number {
    return this.#heard.fewest;
  }

  get cpuSeconds(): number {
    return cpuSeconds(this.#process.pid);
  }

  /** Resolves when every watcher has received `expected` events, or on timeout. */
  async caughtUp(expected: number): Promise<void> {
    const startMs = performance.now();
    while (this.fewest < expected && performance.now() - startMs < timeoutMs) await sleep(systemClock, 20);
  }

  close(): void {
    this.#process.removeAllListeners('exit');
    this.#process.kill('SIGKILL');
  }
}
