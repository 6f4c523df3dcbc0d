/** Numbered steps with timings, as `up` prints them: `[2/6] certificates .............. 0.12 s`. */
import type { Clock } from '../lib/clock.ts';
import { withProgress } from '../lib/terminal/progress.ts';
import type { Output } from './output.ts';

export class Steps {
  #number = 0;
  readonly #startMs: number;
  readonly #total: number;
  readonly #output: Output;
  readonly #clock: Clock;

  constructor(total: number, output: Output, clock: Clock) {
    this.#total = total;
    this.#output = output;
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
  }

  /**
   * Runs one step of a command, prints a progress line for the step, and returns the result of `body`. `body`
   * can call `note` to append a detail to that line.
   */
  async run<T>(title: string, body: (note: (text: string) => void) => Promise<T>): Promise<T> {
    const startMs = this.#clock.monotonicMs();
    const label = `[${++this.#number}/${this.#total}] ${title} `;
    let detail = '';
    const secondsPassed = (): number => (this.#clock.monotonicMs() - startMs) / 1000;
    const result = await withProgress(
      { io: this.#output, clock: this.#clock },
      () => `${label}… ${Math.round(secondsPassed())} s`,
      () =>
        body((text) => {
          detail = text;
        }),
    );
    this.#output.out(`${label.padEnd(46, '.')} ${secondsPassed().toFixed(2)} s${detail && `  ${detail}`}\n`);
    return result;
  }

  get elapsedSeconds(): string {
    return ((this.#clock.monotonicMs() - this.#startMs) / 1000).toFixed(2);
  }
}
