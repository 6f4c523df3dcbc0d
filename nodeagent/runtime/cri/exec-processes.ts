/**
 * Finds the top-level processes of a container: its main process and any exec commands. The agent needs this
 * to kill an exec command. A CRI engine does not report the command's PID, and it leaves the command running
 * after the client disconnects.
 */
import { readFile } from 'node:fs/promises';
import type { Clock } from '../../../lib/clock.ts';
import { poll } from '../../../lib/poll.ts';
import { procStat } from '../../../lib/proc-stat.ts';
import { processesIn } from '../../cgroup/cgroup-files.ts';
import type { Command } from '../command.ts';
import { identify, type ProcessId } from '../process-id.ts';
import { killSession } from '../process-session.ts';

const pollMs = 20;
/**
 * The command line that a process has while runc is still setting it up, before it executes the requested
 * command.
 */
const runcInitCmdline = 'runc\0init\0';
const findTimeoutMs = 5000;

/**
 * Returns the PIDs of a container's main process and its exec commands, without their children. They are
 * recognized by having a parent outside the container's cgroup, `group`. Comparing this list before and after
 * an exec reveals the PID of the new command.
 */
export async function topLevelProcesses(group: string): Promise<number[]> {
  const pids = await processesIn(group);
  const stats = await Promise.all(pids.map(procStat));
  return pids.filter((_pid, at) => !pids.includes(stats[at]?.parent ?? 0));
}

export interface ExpectedExec {
  group: string;
  /** The PIDs that were in the container before the command was started. */
  known: readonly number[];
  /**
   * The exec command and its arguments. They are compared with the command line of each new process in the
   * container, to pick the right process when several execs start at the same time.
   */
  command: readonly string[];
  /** An AbortSignal that fires when the command has exited or has failed to start. */
  over: AbortSignal;
  clock: Clock;
}

/**
 * Waits for the process of an exec command to appear in the container. Returns undefined if the process does
 * not appear.
 */
export async function findExecProcess({
  group,
  known,
  command,
  over,
  clock,
}: ExpectedExec): Promise<ProcessId | undefined> {
  // Ignore the program name when matching command lines. In the running process, the name may have been
  // resolved to a full path, or an interpreter may precede it.
  const words = command
    .slice(1)
    .map((word) => `${word}\0`)
    .join('');
  const find = async (): Promise<ProcessId | undefined> => {
    if (over.aborted) return undefined;
    for (const pid of await topLevelProcesses(group)) {
      if (known.includes(pid)) continue;
      const identity = identify(pid);
      const line = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
      if (line.endsWith(words) && !line.startsWith(runcInitCmdline)) return identity;
    }
    return undefined;
  };
  return poll(find, { clock, intervalMs: pollMs, timeoutMs: findTimeoutMs, signal: over });
}

/** Kills the process of an exec command, and all other processes in the same Unix session. */
export async function endSession(leader: ProcessId | undefined): Promise<void> {
  if (leader) await killSession(leader);
}

/**
 * Wraps an exec command, so that `kill` also kills the command's process in the container. Otherwise `kill`
 * would only close the connection to that process.
 */
export function withProcessKill(command: Command, process: Promise<ProcessId | undefined>): Command {
  const { stdin, stdout, stderr, exited } = command;
  const kill = async (): Promise<void> => {
    await endSession(await process);
    await command.kill();
  };
  return { stdin, stdout, stderr, exited, resize: (size) => command.resize(size), kill };
}
