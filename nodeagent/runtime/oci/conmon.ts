/**
 * conmon: the small process that stands over one container. It makes the container through runc, keeps
 * its log and writes its exit file; its parent is pid 1, so it and the container outlive the agent.
 */
// Not execa: this runs at the start of a task (docs/design/0008).
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Readable } from 'node:stream';
import { systemClock } from '../../../lib/clock.ts';
import { toolEnvironment } from '../../command.ts';
import type { Refusal } from '../runtime.ts';

export interface SupervisorOptions {
  conmon: string;
  /** A path. */
  runc: string;
  /** For runc, each in one word. */
  runcFlags: readonly string[];
  cid: string;
  bundle: string;
  logPath: string;
  exitDirectory: string;
  socketDirectory: string;
  /** Of this container alone: pid files and the mark of an out-of-memory kill. */
  runDirectory: string;
  terminal: boolean;
  stdin: 'once' | 'open' | undefined;
  /** How long it may take to make the container. Default: a minute. */
  timeoutMs?: number;
}

/**
 * Resolves when the container is created (not started), or with runc's own words for why it cannot be. Rejects
 * when there is no answer in time.
 */
export async function createUnderConmon(options: SupervisorOptions): Promise<Refusal | undefined> {
  const supervisor = spawn(options.conmon, argumentsOf(options), {
    cwd: options.bundle,
    env: { ...toolEnvironment, _OCI_SYNCPIPE: '3' },
    stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
    detached: true,
  });
  const ended = new Promise<string>((resolve) => {
    supervisor.once('error', ({ message }) => resolve(message));
    supervisor.once('exit', (exitCode) => resolve(`conmon ended with exit code ${exitCode} and no answer`));
  });
  const pipe = supervisor.stdio[3] as Readable;
  const { timeoutMs = 60_000 } = options;
  const limit = systemClock.after(timeoutMs, () => {
    supervisor.kill('SIGKILL');
    killConmon(options);
    pipe.destroy(new Error(`conmon did not make it within ${timeoutMs} ms`));
  });
  const [line, end] = await Promise.all([firstLine(pipe), ended]).finally(() => limit.cancel());
  const answer = parseAnswer(line);
  if (answer && answer.data > 0) return undefined;
  return { reason: 'ContainerCannotRun', message: (answer?.message ?? end).trim() };
}

/** The one in the background; runc, while it makes the container, ends with it. */
function killConmon({ runDirectory }: SupervisorOptions): void {
  try {
    const pid = Number(readFileSync(`${runDirectory}/conmon.pid`, 'utf8'));
    if (pid > 0) process.kill(pid, 'SIGKILL');
  } catch {
    // It was not there yet, or is gone.
  }
}

function argumentsOf(options: SupervisorOptions): string[] {
  const { cid, bundle, logPath, runDirectory, terminal, stdin } = options;
  return [
    ...['--api-version', '1', '-c', cid, '-u', cid, '-n', cid],
    ...['-r', options.runc, ...options.runcFlags.map((flag) => `--runtime-arg=${flag}`)],
    ...['-b', bundle, '-p', `${runDirectory}/pidfile`, '-P', `${runDirectory}/conmon.pid`],
    ...['--persist-dir', `${runDirectory}/persist`, '--exit-dir', options.exitDirectory],
    ...['--socket-dir-path', options.socketDirectory],
    ...['-l', `k8s-file:${logPath}`, '--log-level', 'warn'],
    ...(terminal ? ['-t'] : []),
    ...(stdin === undefined ? [] : ['-i']),
    ...(stdin === 'open' ? ['--leave-stdin-open'] : []),
  ];
}

async function firstLine(pipe: Readable): Promise<string> {
  let text = '';
  for await (const chunk of pipe) {
    text += chunk;
    if (text.includes('\n')) break;
  }
  return text;
}

function parseAnswer(line: string): { data: number; message?: string } | undefined {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}
