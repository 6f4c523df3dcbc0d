/**
 * Runs a program from a directory that the cluster operator has designated with a flag. The program gets an
 * argument array and a clean environment with the proxy and CA variables. No shell is involved, and API objects cannot select a program
 * outside that directory.
 */
import { constants } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { systemClock } from '../../lib/clock.ts';
import { systemPath } from '../../lib/engines.ts';
import { messageOf } from '../../lib/errors.ts';
import { inBothCases, outboundVariables } from '../../lib/outbound/environment.ts';
import { startInGroup } from '../../lib/process-group.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { maxResponseBytes, sanitizeOutput } from '../autoscaling/node-pool/provider/request.ts';

export interface ProgramCall {
  /**
   * The directory that contains the program. The cluster operator sets this directory with a flag, and only
   * programs in it can be run.
   */
  directory: string;
  /** The program's file name, followed by its arguments. */
  command: readonly string[];
  environment: Readonly<Record<string, string>>;
  /** The value to write to the program's standard input, as JSON. */
  input: unknown;
  timeoutMs: number;
  signal: AbortSignal;
}

export type ProgramResult = { ok: true; text: string } | { ok: false; message: string };

/** How long the program has to exit after SIGTERM, before it is sent SIGKILL. */
const graceMs = 3_000;
/**
 * How long to wait for remaining output after the program exits. Its child processes may keep the pipes open.
 */
const outputDrainMs = 500;

/**
 * Checks that a program supplied by the cluster administrator can be run. If it cannot, returns a message
 * that explains how to fix the problem. `flag` is the command line flag that sets the directory for such
 * programs.
 */
export async function programProblem(
  { directory, flag }: { directory: string | undefined; flag: string },
  [program = '']: readonly string[],
): Promise<string | undefined> {
  if (directory === undefined)
    return `cannot run ${program}: no program directory is configured; start the controllers with ${flag} <directory>, and put the program there`;
  const file = join(directory, program);
  const facts = await stat(file).catch(() => undefined);
  if (!facts?.isFile())
    return `program ${program} not found in ${directory} on the machine that runs the controllers`;
  if ((facts.mode & 0o002) !== 0)
    return `refusing to run ${file} because it is world-writable; run: chmod o-w ${file}`;
  const isExecutable = await succeeds(access(file, constants.X_OK));
  return isExecutable ? undefined : `${file} is not executable; run: chmod +x ${file}`;
}

/**
 * Runs the program and returns its result. Never rejects. On a timeout or abort, the program's background
 * processes are killed with it.
 */
export function runProgram({
  directory,
  command,
  environment,
  input,
  timeoutMs,
  signal,
}: ProgramCall): Promise<ProgramResult> {
  const [program = '', ...args] = command;
  return new Promise((resolve) => {
    const env = {
      PATH: systemPath,
      HOME: homedir(),
      LANG: 'C.UTF-8',
      ...inBothCases(outboundVariables()),
      ...environment,
    };
    const { child, stoppedBy } = startInGroup({ timeoutMs, signal, graceMs }, (group) =>
      execa(join(directory, program), args, {
        ...group,
        cwd: '/',
        env,
        extendEnv: false,
        buffer: false,
        reject: false,
      }),
    );
    const [output, errors] = [new LastBytes(), new LastBytes()];
    child.stdout.on('data', (chunk: Buffer) => output.add(chunk));
    child.stderr.on('data', (chunk: Buffer) => errors.add(chunk));
    // Ignore write errors: the program may exit without reading its input.
    child.stdin.on('error', () => {}).end(JSON.stringify(input));
    const endings = {
      timeout: `timed out after ${timeoutMs / 1000} s`,
      abort: 'was terminated because the controllers are stopping',
    };
    const finish = (result: ProgramResult): void => {
      // Close the pipes, because the program's child processes could keep them open indefinitely.
      for (const stream of [child.stdout, child.stderr]) stream.destroy();
      resolve(result);
    };
    const onExit = (code: number | null, by: string | null): void => {
      const reason = stoppedBy();
      const ended = reason && endings[reason];
      const isDone = code === 0 && ended === undefined;
      const how = ended ?? (by ? `was killed by ${by}` : `failed with exit code ${code}`);
      const detail = sanitizeOutput(errors.text) || sanitizeOutput(output.text);
      const failure = { ok: false, message: `${program} ${how}${detail && `: ${detail}`}` } as const;
      finish(isDone ? { ok: true, text: output.text } : failure);
    };
    if (child.pid === undefined) {
      void child.then(({ cause }) =>
        finish({ ok: false, message: `${program}: ${sanitizeOutput(messageOf(cause))}` }),
      );
      return;
    }
    child.nodeChildProcess.once('close', onExit);
    // Wait briefly after the exit event, because the program's last output may arrive after that event.
    child.nodeChildProcess.once(
      'exit',
      (code, by) => void systemClock.after(outputDrainMs, () => onExit(code, by)),
    );
  });
}

/** Retains only the tail of a program's output, where the error message usually is. */
class LastBytes {
  #bytes = Buffer.alloc(0);

  add(chunk: Buffer): void {
    this.#bytes = Buffer.concat([this.#bytes, chunk]).subarray(-maxResponseBytes);
  }

  get text(): string {
    return this.#bytes.toString();
  }
}
