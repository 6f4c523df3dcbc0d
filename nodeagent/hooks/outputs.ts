/**
 * Gives a task that declares outputs a directory for them, and reads the files when its containers have exited.
 *
 * Invariant: the task controls the entries of the directory, so the agent reads only regular files, follows no
 * symbolic link, and reads a bounded number of bytes.
 */
import { createReadStream } from 'node:fs';
import { chmod, type FileHandle, mkdir } from 'node:fs/promises';
import {
  checkOutputs,
  maxTaskOutputBytes,
  type OutputFile,
  type TaskOutputs,
  tooLarge,
} from '../../api/kinds/tasks/output-values.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import { readUpTo } from '../../lib/read-all.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { handlePath, openBelow } from '../volumes/safe-path.ts';
import { taskDirectory, taskVolumeDirectory } from '../volumes/task-directory.ts';
import { isPlainProcess, type Start, type StartHook } from './hook.ts';

const mountPath = '/var/run/gantry/outputs';

/** The size limit of an output file. It exceeds the limit on compact JSON, so that indented JSON fits. */
const maxFileBytes = 4 * maxTaskOutputBytes;

type Node = Pick<NodeFacts, 'volumeDirectory'>;

/**
 * Returns the outputs directory. It is among the task's volumes, so it counts as ephemeral storage. Its name is not
 * a valid volume name, so it cannot clash.
 */
export function outputsDirectory(node: Node, uid: string): string {
  return taskVolumeDirectory(taskDirectory(node, uid), '.outputs');
}

export function outputVariables(start: Start): Record<string, string> {
  const { node, record } = start;
  if (!record.task.spec.outputs) return {};
  return { GANTRY_OUTPUTS: isPlainProcess(start) ? outputsDirectory(node, record.uid) : mountPath };
}

export const outputsHook: StartHook = async (start) => {
  const { node, record, spec } = start;
  if (!record.task.spec.outputs) return undefined;
  const source = outputsDirectory(node, record.uid);
  await mkdir(source, { recursive: true, mode: 0o711 });
  // Let everyone write, because the container may run as any user.
  await chmod(source, 0o777);
  if (!isPlainProcess(start))
    spec.mounts = [...(spec.mounts ?? []), { source, destination: mountPath, readOnly: false }];
  return undefined;
};

export async function readOutputs(
  node: Node,
  { uid, task: { spec } }: Pick<TaskRecord, 'uid' | 'task'>,
): Promise<TaskOutputs> {
  const files: OutputFile[] = [];
  for (const { name } of spec.outputs ?? []) {
    const maxBytes = spec.maxOutputBytes ?? maxTaskOutputBytes;
    files.push(await readOutput(outputsDirectory(node, uid), name, maxBytes));
  }
  return checkOutputs(spec, files);
}

async function readOutput(directory: string, name: string, maxBytes: number): Promise<OutputFile> {
  let entry: FileHandle | undefined;
  try {
    // This handle cannot read; it only identifies the file. Opening a FIFO or device could block or have side effects.
    entry = await openBelow(directory, name);
    const stats = await entry.stat();
    if (!stats.isFile()) {
      const kind = stats.isDirectory() ? 'a directory' : stats.isFIFO() ? 'a FIFO' : 'a socket or device';
      return { problem: `is ${kind}, but must be a regular file` };
    }
    if (stats.size > maxFileBytes) return { problem: tooLarge(maxBytes) };
    return decode(await readUpTo(createReadStream(handlePath(entry)), stats.size));
  } catch (error) {
    if (hasCode(error, 'ENOENT'))
      return { problem: `is missing: the task did not write the file $GANTRY_OUTPUTS/${name}` };
    if (hasCode(error, 'ELOOP')) return { problem: 'is a symbolic link, but must be a regular file' };
    return { problem: `cannot be read: ${messageOf(error)}` };
  } finally {
    await entry?.close();
  }
}

function decode(bytes: Buffer): OutputFile {
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf-16le' : 'utf-8';
  try {
    return { content: new TextDecoder(encoding, { fatal: true }).decode(bytes) };
  } catch {
    return { problem: 'is not UTF-8 text; pass binary data as files' };
  }
}
