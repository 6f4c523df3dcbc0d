/**
 * Runs a program of the operator: one of those that whoever starts the controllers has put into a directory for this, with
 * an argument array and an environment of its own. No shell, and nothing that the API could point elsewhere.
 */
import { constants } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import { maxAnswerBytes, wordsOf } from './node-pool/provider/request.ts';

export interface ProgramCall {
  /** Which the operator has named. */
  directory: string;
  /** The program's file name, and its arguments. */
  command: readonly string[];
  environment: Readonly<Record<string, string>>;
  /** As JSON on its standard input. */
  input: unknown;
  timeoutMs: number;
  signal: AbortSignal;
}

export type ProgramAnswer = { ok: true; text: string } | { ok: false; message: string };

/** Between the request to end and its enforcement. */
const graceMs = 3_000;
/** From the end of a program to that of its output, which others may hold open. */
const lastWordsMs = 500;
const path = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** What keeps it from being run: what the operator has to do. `flag`: names the directory. */
export async function programProblem(
  { directory, flag }: { directory: string | undefined; flag: string },
  [program = '']: readonly string[],
): Promise<string | undefined> {
  if (directory === undefined)
    return `the controllers run no programs: start them with ${flag} <directory>, and put ${program} there`;
  const file = join(directory, program);
  const facts = await stat(file).catch(() => undefined);
  if (!facts?.isFile()) return `there is no program ${program} in ${directory}, where the controllers run`;
  if ((facts.mode & 0o002) !== 0)
    return `${file} is not run, as everybody may write to it: chmod o-w ${file}`;
  const isExecutable = await access(file, constants.X_OK).then(
    () => true,
    () => false,
  );
  return isExecutable ? undefined : `${file} may not be executed: chmod +x ${file}`;
}

/** Never rejects. What it starts in the background outlives it only if it succeeds. */
export async function runProgram({
  directory,
  command,
  environment,
  input,
  timeoutMs,
  signal,
}: ProgramCall): Promise<ProgramAnswer> {
  const [program = '', ...args] = command;
  const { execa } = await import('execa');
  return new Promise((resolve) => {
    const env = { PATH: path, HOME: homedir(), LANG: 'C.UTF-8', ...environment };
    const child = execa(join(directory, program), args, {
      cwd: '/',
      env,
      extendEnv: false,
      detached: true,
      buffer: false,
      reject: false,
    });
    const [output, errors] = [new LastBytes(), new LastBytes()];
    child.stdout.on('data', (chunk: Buffer) => output.add(chunk));
    child.stderr.on('data', (chunk: Buffer) => errors.add(chunk));
    // Whoever ends without reading its input has no need of it.
    child.stdin.on('error', () => {}).end(JSON.stringify(input));
    let ended: string | undefined;
    const end = (why: string): void => {
      ended ??= why;
      kill(child, 'SIGTERM');
      systemClock.after(graceMs, () => kill(child, 'SIGKILL'));
    };
    const timer = systemClock.after(timeoutMs, () => end(`did not end within ${timeoutMs / 1000} s`));
    const onAbort = (): void => end('was ended with the controllers');
    signal.addEventListener('abort', onAbort, { once: true });
    if (signal.aborted) onAbort();
    const finish = (answer: ProgramAnswer): void => {
      timer.cancel();
      signal.removeEventListener('abort', onAbort);
      // What it has started may hold them open for as long as it likes.
      for (const stream of [child.stdout, child.stderr]) stream.destroy();
      resolve(answer);
    };
    const judge = (code: number | null, by: string | null): void => {
      const isDone = code === 0 && ended === undefined;
      const how = ended ?? (by ? `was ended by ${by}` : `failed with exit code ${code}`);
      const words = wordsOf(errors.text) || wordsOf(output.text);
      const failure = { ok: false, message: `${program} ${how}${words && `: ${words}`}` } as const;
      finish(isDone ? { ok: true, text: output.text } : failure);
    };
    if (child.pid === undefined) {
      void child.then(({ cause }) =>
        finish({ ok: false, message: `${program}: ${wordsOf(messageOf(cause))}` }),
      );
      return;
    }
    child.once('close', judge);
    // What it has said may still be on its way.
    child.once('exit', (code, by) => void systemClock.after(lastWordsMs, () => judge(code, by)));
  });
}

/** With all that it has started. */
function kill({ pid }: { pid?: number | undefined }, signal: 'SIGTERM' | 'SIGKILL'): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, signal);
  } catch {
    // Gone.
  }
}

/** The end of what somebody says: there stands what went wrong. */
class LastBytes {
  #bytes = Buffer.alloc(0);

  add(chunk: Buffer): void {
    this.#bytes = Buffer.concat([this.#bytes, chunk]).subarray(-maxAnswerBytes);
  }

  get text(): string {
    return this.#bytes.toString();
  }
}
