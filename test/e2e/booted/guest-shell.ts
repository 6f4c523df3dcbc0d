/** Runs scripts in a user-mode Linux guest, through a directory that the guest's test-commands.sh watches. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ResultPromise } from 'execa';
import { eventually } from '../../kit/eventually.ts';

/** System calls are slow in the guest, and installing packages makes many of them. */
export const guestPatienceMs = 900_000;

export interface GuestResult {
  exitCode: number;
  stdout: string;
  stderr: string;
}

export abstract class GuestShell {
  protected readonly shared: string;
  protected readonly consoleLog: string;
  protected guest: ResultPromise | undefined;
  #scripts = 0;

  constructor(scratch: string) {
    this.shared = join(scratch, 'shared');
    this.consoleLog = join(scratch, 'console.log');
  }

  /** Runs a shell script as root, and returns its output. Rejects with the output if it fails. */
  async run(script: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.try(script);
    if (exitCode !== 0) throw new Error(`${script} ended with ${exitCode}\n${stdout}\n${stderr}`);
    return stdout;
  }

  async try(script: string): Promise<GuestResult> {
    const name = this.submit(script);
    const hasEnded = (): boolean => existsSync(`${name}.exit`);
    const isOff = (): boolean =>
      this.guest?.nodeChildProcess.exitCode !== null || this.guest.nodeChildProcess.signalCode !== null;
    await eventually(`the guest has run ${script}`, () => hasEnded() || isOff(), guestPatienceMs);
    if (!hasEnded())
      throw new Error(`the guest stopped\n${readFileSync(this.consoleLog, 'utf8').slice(-4000)}`);
    const read = (suffix: string): string => readFileSync(`${name}.${suffix}`, 'utf8').trimEnd();
    return { exitCode: Number(read('exit')), stdout: read('out'), stderr: read('err') };
  }

  async powerOff(): Promise<void> {
    this.guest?.kill('SIGTERM');
    await this.guest;
  }

  /** Hands a script to test-commands.sh. Returns the path of its files, without their suffixes. */
  protected submit(script: string): string {
    const name = join(this.shared, String(this.#scripts++));
    writeFileSync(`${name}.partial`, script);
    renameSync(`${name}.partial`, `${name}.sh`);
    return name;
  }
}
