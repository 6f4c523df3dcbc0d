/**
 * Exposes task logs as Mesos sandbox files: `/<framework id>/<task id>/stdout` and `stderr`. Logs are read
 * through the API server, so they remain available after the task terminates.
 */
import { Task } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { objectPath, withQuery } from '../../client/resource-path.ts';
import { readAll } from '../../lib/read-all.ts';
import type { ClusterCache } from '../master/cluster-cache.ts';
import { stateOf, type TaskState } from './cluster-state.ts';
import type { MasterView } from './master-view.ts';

/**
 * Maps the name of each log file that Mesos clients can request to the name of the log stream in Gantry's
 * API.
 */
const streams: Readonly<Record<string, string>> = { stdout: 'Stdout', stderr: 'Stderr' };
/** The maximum number of bytes in one response. */
const maxLength = 4 * 1024 ** 2;

export interface FileInfo {
  path: string;
  nlink: number;
  size: number;
  mode: number;
  uid: string;
  gid: string;
}

export function listFiles(master: MasterView, path: string): { file_infos: FileInfo[] } {
  const [framework, task, ...rest] = partsOf(path);
  const { frameworks, tasks } = stateOf(master);
  const own = tasks.filter((one) => one.framework === framework);
  if (framework === undefined)
    return { file_infos: frameworks.map(({ framework: one }) => folder(`/${one.metadata.uid}`)) };
  if (task === undefined && frameworks.some(({ framework: one }) => one.metadata.uid === framework))
    return { file_infos: own.map(({ member }) => folder(`/${framework}/${member.id}`)) };
  if (rest.length > 0 || !own.some(({ member }) => member.id === task)) throw notFound(path);
  const files = Object.keys(streams).map((name) => folder(`/${framework}/${task}/${name}`));
  return { file_infos: files.map((file) => ({ ...file, nlink: 1, mode: 0o100644 })) };
}

/** Reads part of a file. The returned `size` is that of the whole file. */
export async function readFile(
  master: MasterView,
  { path = '', offset = 0, length = maxLength }: { path?: string; offset?: number; length?: number },
): Promise<{ size: number; data: string }> {
  if (!Number.isFinite(Number(offset)) || !Number.isFinite(Number(length)))
    throw new ApiError(
      'BadRequest',
      `offset ${JSON.stringify(offset)} and length ${JSON.stringify(length)} must be numbers`,
    );
  const data = await partOfFile(master, { path, offset, length });
  return { size: await sizeOfFile(master, path), data: data.toString('base64') };
}

export async function partOfFile(
  master: MasterView,
  { path, offset, length = maxLength }: { path: string; offset: number; length?: number },
): Promise<Buffer> {
  const file = fileAt(master, path);
  const limitBytes = Math.min(Math.max(0, length), maxLength);
  // The log API treats a byte limit of 0 as unlimited, so a read of length 0 needs separate handling.
  if (limitBytes === 0) return Buffer.alloc(0);
  return readAll(textOf(master, file, { offsetBytes: Math.max(0, offset), limitBytes }));
}

export async function wholeFile(master: MasterView, path: string): Promise<Buffer> {
  return readAll(textOf(master, fileAt(master, path), {}));
}

/**
 * Returns the size of a log. Clients that tail a log request its size repeatedly. The size is therefore
 * cached, and each call reads only the output that was added since the previous call.
 */
export async function sizeOfFile(master: MasterView, path: string): Promise<number> {
  const file = fileAt(master, path);
  const known = sizes.get(master.facts.cluster) ?? new Map<string, number>();
  sizes.set(master.facts.cluster, known);
  const key = `${file.task.object.metadata.uid} ${file.task.member.container} ${file.stream}`;
  let size = known.get(key) ?? 0;
  for await (const chunk of textOf(master, file, { offsetBytes: size })) size += chunk.length;
  known.delete(key);
  known.set(key, size);
  const [oldest] = known.keys();
  if (known.size > mostSizes && oldest !== undefined) known.delete(oldest);
  return size;
}

const sizes = new WeakMap<ClusterCache, Map<string, number>>();
const mostSizes = 1000;

interface PrintedFile {
  task: TaskState;
  /** The name of the log stream in Gantry's API: `Stdout` or `Stderr`. */
  stream: string;
}

function fileAt(master: MasterView, path: string): PrintedFile {
  const [framework, id, file = '', ...rest] = partsOf(path);
  const task = stateOf(master).tasks.find((one) => one.framework === framework && one.member.id === id);
  if (!task || !Object.hasOwn(streams, file) || rest.length > 0) throw notFound(path);
  return { task, stream: streams[file] ?? '' };
}

function textOf(
  master: MasterView,
  { task: { object, member }, stream }: PrintedFile,
  part: { offsetBytes?: number; limitBytes?: number },
): AsyncIterable<Buffer> {
  const query = { container: member.container, stream, ...part };
  return master.facts.client.stream(withQuery(objectPath(Task, object.metadata, 'log'), query));
}

function partsOf(path: string): string[] {
  // Check at run time that `path` is a string, because JSON requests to the operator API are not validated
  // against the Mesos schema.
  if (typeof path !== 'string')
    throw new ApiError('BadRequest', `path ${JSON.stringify(path)} must be a string`);
  return path.split('/').filter((part) => part !== '');
}

function folder(path: string): FileInfo {
  return { path, nlink: 2, size: 0, mode: 0o040755, uid: 'root', gid: 'root' };
}

function notFound(path: string): ApiError {
  return new ApiError('NotFound', `file ${JSON.stringify(path)} not found`);
}
