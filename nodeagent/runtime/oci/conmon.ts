/**
 * Runs conmon, the supervisor process of one container. conmon creates the container with runc, and writes
 * its log and exit file. It is reparented to PID 1, so it and the container outlive the agent.
 */
// This module uses child_process instead of the execa library. execa's extra CPU cost would slow down the
// start of every task (docs/design/0008).
import { type StdioOptions, spawn } from 'node:child_process';
import { resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { systemClock } from '../../../lib/clock.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { signalGroup } from '../../../lib/process-group.ts';
import { readIfExists } from '../../cgroup/cgroup-files.ts';
import { toolEnvironment } from '../../command.ts';
import { callWorker, hasWorkers, variablesOf } from '../../syscalls/workers.ts';
import { signalProcess } from '../process-id.ts';
import type { ContainerStartFailure } from '../runtime.ts';

export interface SupervisorOptions {
  conmon: string;
  /** The words of a command that replaces itself with conmon. */
  launcher?: readonly string[];
  /** The path of the runc binary. */
  runc: string;
  /** Global flags for runc, each as a single argument (`--flag=value`). */
  runcFlags: readonly string[];
  cid: string;
  bundle: string;
  logPath: string;
  exitDirectory: string;
  socketDirectory: string;
  /**
   * A directory that belongs to this container alone. It holds the PID files, and the file that records an
   * OOM kill.
   */
  runDirectory: string;
  terminal: boolean;
  stdin: 'once' | 'open' | undefined;
  /** The timeout for creating the container. Defaults to one minute. */
  timeoutMs?: number;
  /** The container's CPU limit, which also slows down its creation. */
  cpuMilli?: number | undefined;
}

/**
 * Creates a container without starting it. Returns runc's error message if creation fails, and rejects on
 * timeout.
 */
export async function createUnderConmon(
  options: SupervisorOptions,
): Promise<ContainerStartFailure | undefined> {
  const { timeoutMs = 60_000, cpuMilli } = options;
  const command = [...(options.launcher ?? []), options.conmon, ...argumentsOf(options)];
  const timeout = new AbortController();
  const limit = systemClock.after(timeoutMs, () => {
    const hint = cpuMilli && cpuMilli < 100 ? `; its CPU limit of ${cpuMilli}m may be too low` : '';
    timeout.abort(new Error(`conmon did not create the container within ${timeoutMs} ms${hint}`));
    killConmon(options);
  });
  const start = hasWorkers()
    ? startByWorker(command, options.bundle, timeoutMs)
    : startAsChild(command, options.bundle, timeout.signal);
  const { line, exitCode } = await start.finally(() => {
    limit.cancel();
    timeout.signal.throwIfAborted();
  });
  const answer = tryParseJson<{ data: number; message?: string }>(line);
  if (answer && answer.data > 0) return undefined;
  const message =
    answer?.message ?? (line || `conmon exited with code ${exitCode} without reporting a result`);
  return { reason: 'ContainerCannotRun', message: message.trim() };
}

interface Report {
  /** What conmon wrote to its sync pipe, or why it could not be executed. */
  line: string;
  /** The exit code of the process that forked the daemon. */
  exitCode: string;
}

const environment = (): NodeJS.ProcessEnv => ({ ...toolEnvironment, _OCI_SYNCPIPE: '3' });

/** A worker gives up this much later than its caller, whose error says more. */
const workerGraceSeconds = 5;

async function startByWorker(command: readonly string[], cwd: string, timeoutMs: number): Promise<Report> {
  const [exitCode = '', line = ''] = await callWorker(
    'startDaemon',
    Math.ceil(timeoutMs / 1000) + workerGraceSeconds,
    resolve(cwd),
    ...variablesOf(environment()),
    ...command,
  );
  return { line, exitCode };
}

async function startAsChild(
  [program = '', ...args]: readonly string[],
  cwd: string,
  signal: AbortSignal,
): Promise<Report> {
  const stdio: StdioOptions = ['ignore', 'ignore', 'ignore', 'pipe'];
  const child = spawn(program, args, { cwd, env: environment(), stdio, detached: true });
  const ended = new Promise<Report>((settle) => {
    child.once('error', ({ message }) => settle({ line: message, exitCode: '' }));
    child.once('exit', (code) => settle({ line: '', exitCode: `${code}` }));
  });
  const pipe = child.stdio[3] as Readable;
  signal.addEventListener('abort', () => {
    if (child.pid !== undefined) signalGroup(child.pid, 'SIGKILL');
    pipe.destroy(signal.reason);
  });
  const [line, end] = await Promise.all([firstLine(pipe), ended]);
  return line ? { ...end, line } : end;
}

/** Returns the PID of the conmon process of a container, or undefined if that process has exited. */
export function conmonPid(runDirectory: string): number | undefined {
  const pid = Number(readIfExists(`${runDirectory}/conmon.pid`));
  return pid > 0 && readIfExists(`/proc/${pid}/comm`) === 'conmon\n' ? pid : undefined;
}

/** Returns false if the container's conmon process has exited. */
export function signalConmon(runDirectory: string, signal: 'STOP' | 'CONT'): boolean {
  const pid = conmonPid(runDirectory);
  if (pid !== undefined) signalProcess(pid, signal);
  return pid !== undefined;
}

/** Kills the daemonized conmon process. If runc is still creating the container, runc exits too. */
function killConmon({ runDirectory }: SupervisorOptions): void {
  // conmon may not have written its PID file yet.
  const pid = Number(readIfExists(`${runDirectory}/conmon.pid`));
  // conmon leads a group, which includes a `runc create` that hangs.
  if (pid > 0 && !signalGroup(pid, 'SIGKILL')) signalProcess(pid, 'KILL');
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
