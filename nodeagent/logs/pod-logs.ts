/**
 * Shows container logs where log collectors look for them, in the kubelet's layout (docs/design/0058):
 *
 *   /var/log/pods/NAMESPACE_POD_UID/CONTAINER/N.log        the files
 *   /var/log/containers/POD_NAMESPACE_CONTAINER-ID.log     a link to each current and previous log
 *
 * A collector mounts only /var/log, so the files must be there. `<log dir>/<uid>`, through which the rest of
 * the agent reads and writes, is a link to them. When the task is deleted, its files move to that path.
 *
 * Invariant: no failure here keeps a task from running, and an interrupted step can be repeated. The calls
 * are synchronous, so that no other part of the agent runs between a move and its link.
 */
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  type Stats,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { cp, readdir, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { hasCode, ifMissing } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { podLogsPath } from '../volumes/host-root.ts';

export interface PodLogsOptions {
  hostRoot: string;
  logDirectory: string;
  /** Whether the files stay in `logDirectory` if it is on another file system than /var/log/pods. */
  staysOnLogDisk?: boolean;
  logger: Logger;
}

const maxNameLength = 255;
/** The length of a pod's name that fits into a link's name beside the longest namespace and container names. */
const minPodNameLength = 58;
const mode = 0o750;

export class PodLogs {
  readonly #options: PodLogsOptions;
  /** The start counts of each task's containers when its links were last written. */
  readonly #linked = new WeakMap<TaskRecord, string>();

  constructor(options: PodLogsOptions) {
    this.#options = options;
  }

  /** Moves the existing logs of `records` to /var/log/pods, and those of all other tasks out of it. */
  async adopt(records: readonly TaskRecord[]): Promise<void> {
    const { logDirectory, logger } = this.#options;
    for (const record of records) this.#attempt(record, () => this.#publish(record));
    await withdrawLogs(logDirectory, new Set(records.map(({ uid }) => uid))).catch((error: unknown) =>
      logger.warn({ err: error }, `failed to move the logs of unknown tasks out of ${podLogsPath}`),
    );
  }

  /** Creates the directory for a container's logs. */
  prepare(record: TaskRecord, container: string): void {
    this.#attempt(record, () => {
      const { own, shown } = this.#paths(record);
      const first = this.#options.staysOnLogDisk ? own : shown;
      // Create the link's target too, which is missing if /var/log was emptied, for example because it is a tmpfs.
      mkdirSync(linkTarget(own) ?? (existsSync(own) ? own : first), { recursive: true, mode });
      this.#publish(record);
      mkdirSync(join(own, container), { recursive: true, mode });
    });
  }

  /** Updates the task's links in /var/log/containers. Does nothing unless a container has started since. */
  link(record: TaskRecord): void {
    const starts = record.containers.map((container) => container.starts).join();
    if (this.#linked.get(record) === starts) return;
    this.#linked.set(record, starts);
    const { shown } = this.#paths(record);
    if (existsSync(shown)) this.#attempt(record, () => setLinks(shown, linksOf(record)));
  }

  /** Removes a task from /var/log, and leaves its logs in the log directory. */
  async withdraw(record: TaskRecord): Promise<void> {
    const { own, shown } = this.#paths(record);
    await moveBack(own, linkTarget(own) ?? shown).catch((error: unknown) => this.#warn(record, error));
  }

  #publish(record: TaskRecord): void {
    const { own, shown } = this.#paths(record);
    if (entryAt(own)?.isDirectory() && !entryAt(shown)) {
      // A rename keeps open files valid. Across file systems, a running container's log cannot move, so link to it.
      if (!tryRename(own, shown)) symlinkSync(own, shown);
    }
    if (!entryAt(own) && entryAt(shown)?.isDirectory()) {
      mkdirSync(dirname(own), { recursive: true, mode: 0o711 });
      symlinkSync(shown, own);
    }
  }

  #paths(record: TaskRecord): { own: string; shown: string } {
    const { hostRoot, logDirectory } = this.#options;
    return {
      own: resolve(logDirectory, record.uid),
      shown: join(hostRoot, podLogsPath, podDirectoryName(record)),
    };
  }

  #attempt(record: TaskRecord, change: () => void): void {
    try {
      change();
    } catch (error) {
      this.#warn(record, error);
    }
  }

  #warn({ uid }: TaskRecord, error: unknown): void {
    this.#options.logger.warn({ uid, err: error }, `failed to update the task's logs in ${podLogsPath}`);
  }
}

/** Moves the logs of all tasks but those in `except` out of /var/log, into the log directory. */
export async function withdrawLogs(logDirectory: string, except = new Set<string>()): Promise<void> {
  for (const uid of await readdir(logDirectory).catch(ifMissing([]))) {
    const own = join(logDirectory, uid);
    const shown = except.has(uid) ? undefined : linkTarget(own);
    if (shown !== undefined) await moveBack(own, shown);
  }
}

/** Deletes a task's logs, wherever they are. */
export async function removeLogs(logDirectory: string, uid: string): Promise<void> {
  const own = join(logDirectory, uid);
  const shown = linkTarget(own);
  if (shown !== undefined) {
    await rm(shown, { recursive: true, force: true });
    setLinks(shown, new Map());
  }
  await rm(own, { recursive: true, force: true });
}

async function moveBack(own: string, shown: string): Promise<void> {
  setLinks(shown, new Map());
  if (linkTarget(own) !== undefined) {
    unlinkSync(own);
    if (existsSync(shown) && !tryRename(shown, own)) await copyBack(shown, own);
  }
  await rm(shown, { recursive: true, force: true });
}

/** Copies logs to another file system. If that fails, for example on a full disk, they are not retained. */
async function copyBack(shown: string, own: string): Promise<void> {
  const part = `${own}.part`;
  // Restore the link, so that readers find the logs until the copy is complete.
  symlinkSync(shown, own);
  try {
    await cp(shown, part, { recursive: true, preserveTimestamps: true });
    unlinkSync(own);
    renameSync(part, own);
  } catch (error) {
    await Promise.all([part, shown, own].map((path) => rm(path, { recursive: true, force: true })));
    throw error;
  }
}

/** Makes `wanted`, which maps names to files, the only links in /var/log/containers into a pod's directory. */
function setLinks(shown: string, wanted: ReadonlyMap<string, string>): void {
  const directory = join(shown, '../../containers');
  // Relative links also work in a private host root, and wherever a collector mounts /var/log.
  const prefix = `../pods/${basename(shown)}/`;
  const [namespace, pod = ''] = basename(shown).split('_');
  // Avoid reading the links of all other pods. Both names may be cut short, at different lengths.
  const start = pod.length < minPodNameLength ? `${pod}_` : pod.slice(0, minPodNameLength);
  const present = (existsSync(directory) ? readdirSync(directory) : []).filter(
    (name) =>
      name.startsWith(start) &&
      name.includes(`_${namespace}_`) &&
      readLink(join(directory, name))?.startsWith(prefix),
  );
  for (const name of present) if (!wanted.has(name)) rmSync(join(directory, name), { force: true });
  for (const [name, file] of wanted)
    if (!present.includes(name)) symlinkSync(prefix + file, join(directory, name));
}

function podDirectoryName({ uid, task: { metadata } }: TaskRecord): string {
  return `${metadata.namespace}_${metadata.name}`.slice(0, maxNameLength - uid.length - 1).concat('_', uid);
}

function linksOf({ uid, task: { metadata }, containers }: TaskRecord): Map<string, string> {
  const links = new Map<string, string>();
  for (const { name, starts } of containers) {
    for (let start = Math.max(0, starts - 2); start < starts; start++) {
      // Collectors parse the name, and require an ID of 64 hexadecimal digits.
      const id = sha256Hex(`${uid}/${name}/${start}`);
      const suffix = `_${metadata.namespace}_${name}-${id}.log`;
      links.set(metadata.name.slice(0, maxNameLength - suffix.length) + suffix, `${name}/${start}.log`);
    }
  }
  return links;
}

/** Returns the directory in /var/log/pods to which `<log dir>/<uid>` links, if it is such a link. */
function linkTarget(own: string): string | undefined {
  const target = readLink(own);
  return target?.endsWith(`_${basename(own)}`) ? target : undefined;
}

function readLink(path: string): string | undefined {
  return entryAt(path)?.isSymbolicLink() ? readlinkSync(path) : undefined;
}

function entryAt(path: string): Stats | undefined {
  return lstatSync(path, { throwIfNoEntry: false });
}

/** Renames a directory. Returns false if the two paths are on different file systems. */
function tryRename(from: string, to: string): boolean {
  try {
    renameSync(from, to);
    return true;
  } catch (error) {
    if (hasCode(error, 'EXDEV')) return false;
    throw error;
  }
}
