/**
 * Runs a program of a GPU vendor. Such a program can hang inside the driver, where even SIGKILL does not end it.
 *
 * Invariant: a run returns within `programTimeoutMs`, and at most one process of the program exists.
 */
import { stat } from 'node:fs/promises';
import { delimiter, isAbsolute, join } from 'node:path';
import { type Clock, sleep } from '../../../lib/clock.ts';
import { LinkedAbort } from '../../../lib/linked-abort.ts';
import { boundedCommand } from '../../bounded-command.ts';
import { toolEnvironment } from '../../command.ts';

export const programTimeoutMs = 30_000;

export interface ProgramOutput {
  exitCode: number;
  /** The start of stdout and stderr combined. */
  output: string;
}

export class VendorProgram {
  readonly #name: string;
  readonly #path: string;
  readonly #clock: Clock;
  #isRunning = false;

  /** `path` lists the directories to search, as the variable PATH does. */
  constructor(name: string, { path, clock }: { path: string; clock: Clock }) {
    this.#name = name;
    this.#path = path;
    this.#clock = clock;
  }

  /** Finds the program without running it. `version` changes when the file is replaced. */
  async find(): Promise<{ file: string; version: string } | undefined> {
    for (const directory of this.#path.split(delimiter).filter(isAbsolute)) {
      const file = join(directory, this.#name);
      const stats = await stat(file).catch(() => undefined);
      if (stats?.isFile()) return { file, version: `${stats.ino} ${stats.ctimeMs}` };
    }
    return undefined;
  }

  /** Throws an Error that describes the problem if the program is missing, cannot start or does not finish. */
  async run(args: readonly string[], stop: AbortSignal): Promise<ProgramOutput> {
    const hung = new Error(`${this.#name} did not finish within ${programTimeoutMs / 1000} s`);
    const found = await this.find();
    if (!found) throw new Error(`${this.#name} is not installed`);
    if (this.#isRunning) throw hung;
    this.#isRunning = true;
    const done = new LinkedAbort(stop);
    const options = { env: { ...toolEnvironment, PATH: this.#path }, signal: done.signal, maxBytes: 2 ** 18 };
    const finished = boundedCommand(found.file, args, options).finally(() => {
      this.#isRunning = false;
    });
    const outcome = await Promise.race([finished, sleep(this.#clock, programTimeoutMs, done.signal)]);
    done.release();
    done.abort();
    if (!outcome) throw hung;
    const { exitCode, output } = outcome;
    if (exitCode === undefined) throw new Error(`cannot run ${found.file}: ${excerpt(output)}`);
    return { exitCode, output };
  }
}

/** Shortens a program's output to one line of printable characters, for a message. */
export function excerpt(output: string): string {
  const line = output.replace(/[^ -~]+/g, ' ').trim();
  return line.length > 200 ? `${line.slice(0, 200)}…` : line || 'no output';
}
