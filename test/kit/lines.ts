/** Reads the output of a long-running program line by line. */
import type { ResultPromise } from 'execa';

export class Lines {
  readonly #process: ResultPromise<{ reject: false }>;
  readonly #lines: AsyncIterator<string>;

  constructor(process: ResultPromise<{ reject: false }>) {
    this.#process = process;
    this.#lines = process[Symbol.asyncIterator]();
  }

  async next(): Promise<string> {
    return String((await this.#lines.next()).value);
  }

  /** Reads until a line matches. */
  async until(wanted: RegExp): Promise<void> {
    for (;;) {
      const { value, done } = await this.#lines.next();
      if (done) throw new Error(`it ended without a line like ${wanted}`);
      if (wanted.test(String(value))) return;
    }
  }

  async end(): Promise<void> {
    this.#process.kill('SIGKILL');
    await this.#process;
  }
}
