/**
 * Implements container termination messages. A file on the node is bind-mounted at the container's
 * `terminationMessagePath`. When the container exits, the end of that file becomes its termination message.
 */
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { logPaths } from '../logs/log-files.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { taskDirectory } from '../volumes/task-directory.ts';
import { isPlainProcess, type Start, type StartHook } from './hook.ts';

const defaultPath = '/dev/termination-log';
const maxMessageBytes = 4096;
const maxLogBytes = 2048;

export const terminationHook: StartHook = async (start) => {
  if (isPlainProcess(start)) return undefined;
  const { node, record, container, cid, spec } = start;
  const source = messageFile(node, record, cid);
  mkdirSync(dirname(source), { recursive: true, mode: 0o700 });
  writeFileSync(source, '');
  // Make the termination message file writable for everyone, because the container may run as any user.
  chmodSync(source, 0o666);
  const destination = container.terminationMessagePath ?? defaultPath;
  spec.mounts = [...(spec.mounts ?? []), { source, destination, readOnly: false }];
  return undefined;
};

export interface TerminatedContainer
  extends Pick<Start, 'node' | 'record' | 'container' | 'containerRecord' | 'cid'> {
  exitCode: number;
}

/** Returns the container's termination message, or undefined if there is none. */
export async function readTerminationMessage(end: TerminatedContainer): Promise<string | undefined> {
  const { node, record, container, containerRecord, cid, exitCode } = end;
  const message = await tail(messageFile(node, record, cid), maxMessageBytes);
  if (message) return message;
  if (container.terminationMessagePolicy !== 'FallbackToLogsOnError' || exitCode === 0) return undefined;
  // The log does not explain why a container stopped together with its machine or its sandbox.
  if (record.lost) return undefined;
  const log = logPaths(node.logDirectory, record.uid, container.name).current(containerRecord.starts - 1);
  return lines(await tail(log, maxLogBytes)) || undefined;
}

/**
 * Deletes the termination message file. Call this function only after the container's termination has been
 * recorded. If the agent crashes before recording the termination, it must be able to read the file again.
 */
export async function removeTerminationMessage({
  node,
  record,
  cid,
}: Pick<TerminatedContainer, 'node' | 'record' | 'cid'>) {
  await rm(messageFile(node, record, cid), { force: true });
}

/** Strips the timestamp and stream prefix from each log line. */
function lines(log: string): string {
  return log.replaceAll(/^\S+ (?:stdout|stderr) [FP] /gm, '').trim();
}

/**
 * Returns the directory that holds the termination message files of a task's containers. Nothing limits the
 * size of these files, so the agent includes the directory when it measures the task's disk usage.
 */
export function terminationMessageDirectory(directory: string): string {
  return join(directory, 'termination');
}

function messageFile(node: NodeFacts, { uid }: TaskRecord, cid: string): string {
  return join(terminationMessageDirectory(taskDirectory(node, uid)), cid);
}

async function tail(path: string, maxBytes: number): Promise<string> {
  const file = await open(path).catch(() => undefined);
  if (!file) return '';
  try {
    const { size } = await file.stat();
    const from = Math.max(0, size - maxBytes);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(maxBytes), 0, maxBytes, from);
    return buffer.subarray(0, bytesRead).toString();
  } finally {
    await file.close();
  }
}
