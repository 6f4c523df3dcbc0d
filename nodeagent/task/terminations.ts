/**
 * Builds the termination records of containers that exited, disappeared or could not start. Pure functions.
 */
import type { ContainerStartFailure, ContainerState } from '../runtime/runtime.ts';
import type { SandboxLoss, Termination } from './task-record.ts';

/** The exit code reported for a container whose command could not be run. */
const cannotRunCode = 128;
export const killedCode = 137;
const unknownCode = 255;

export const leaseExpiredFailure: ContainerStartFailure = {
  reason: 'Fenced',
  message:
    "the container was not started, because the node's lease expired while the container was being created",
};

export function exited(
  cid: string,
  { exitCode, oomKilled, finishedAtMs }: Extract<ContainerState, { status: 'exited' }>,
): Termination {
  const reason = oomKilled ? 'OOMKilled' : exitCode === 0 ? 'Completed' : 'Error';
  return { cid, exitCode, reason, finishedAtMs };
}

/** Marks a container as killed for lack of memory, although that happened to another process than its main one. */
export function withOomKilledProcess(end: Termination): Termination {
  const message = `a process ran out of memory and was killed; the main process exited with code ${end.exitCode}`;
  return { ...end, exitCode: killedCode, reason: 'OOMKilled', message };
}

/**
 * Returns the terminated state for a container that disappeared without an exit code. `lost` gives the cause,
 * if it is known.
 */
export function vanished(cid: string, finishedAtMs: number, lost?: SandboxLoss): Termination {
  const unknown = {
    reason: 'ContainerStatusUnknown',
    message:
      'the container disappeared and its exit code is unknown; its supervisor process may have been killed',
  };
  return { cid, exitCode: unknownCode, ...(lost ?? unknown), finishedAtMs };
}

/**
 * Returns the termination status of a container that could not start. The container ID, `cid`, is empty if
 * the container was never created.
 */
export function failedToStart(
  cid: string,
  { reason, message }: Pick<ContainerStartFailure, 'reason'> & Partial<ContainerStartFailure>,
  finishedAtMs: number,
): Termination {
  return {
    cid,
    exitCode: cannotRunCode,
    reason,
    ...(message === undefined ? {} : { message }),
    finishedAtMs,
  };
}
