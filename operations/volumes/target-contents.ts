/**
 * Lists the backups that a target holds, whether or not the cluster knows them. Data tasks read the target, because
 * only nodes can reach it, and the result is their log. They take no locks and write nothing.
 */
import { randomBytes } from 'node:crypto';
import { directoryPattern } from '../../api/kinds/backups/backup-names.ts';
import { BackupTarget, Node, Task } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { dnsSubdomainError } from '../../api/meta/names.ts';
import { ownerReference, timestamp } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { objectPath, withQuery } from '../../client/resource-path.ts';
import { dataNodes, nodesForTarget } from '../../controllers/storage/backups/data-nodes.ts';
import { listingBounds } from '../../controllers/storage/backups/restic-scripts.ts';
import { listingTask } from '../../controllers/storage/backups/restic-tasks.ts';
import {
  type BackupDescription,
  failedTag,
  parseTags,
} from '../../controllers/storage/backups/snapshot-tags.ts';
import { outcomeOf } from '../../controllers/storage/backups/task-outcome.ts';
import { saveTaskSecret } from '../../controllers/storage/backups/task-secret.ts';
import { ignoringChanges } from '../../controllers/toolkit/ignoring-changes.ts';
import { messageOf } from '../../lib/errors.ts';
import { poll } from '../../lib/poll.ts';
import { lines } from '../../lib/terminal/lines.ts';
import type { Waiting } from './backup-waits.ts';

/** The repositories of one namespace in a target. */
export interface StoredNamespace {
  directory: string;
  namespace: string;
  claims: string[];
}

/** Backups made by earlier Gantry versions have no `name`, `claim` or `restoreBytes`. */
export interface StoredBackup extends BackupDescription {
  directory: string;
  namespace: string;
  claimName: string;
  /** The UID of the original VolumeBackup. */
  tag: string;
  startTime: string;
  restoreBytes?: number;
}

export interface TargetContents {
  /** Ordered by directory, claim and time. */
  backups: StoredBackup[];
  /** A message for each repository that cannot be read. */
  problems: string[];
}

export interface TargetSelection {
  targetName: string;
  /** Selects all namespaces that ever had this name. */
  namespace?: string | undefined;
  directory?: string | undefined;
}

/** Keeps a task's log well below the size at which it is rotated. */
const claimsPerTask = 20;
const tasksAtOnce = 4;
const pollMs = 500;

export async function listTarget(
  client: Client,
  selection: TargetSelection,
  waiting: Waiting,
): Promise<TargetContents> {
  const reader = await TargetReader.open(client, selection.targetName, waiting);
  return reader.backupsOf(await reader.namespaces(selection));
}

export class TargetReader {
  readonly #client: Client;
  readonly #target: BackupTarget;
  readonly #node: string;
  readonly #waiting: Waiting;

  private constructor(client: Client, place: { target: BackupTarget; node: string }, waiting: Waiting) {
    this.#client = client;
    this.#target = place.target;
    this.#node = place.node;
    this.#waiting = waiting;
  }

  /** Throws ApiError Conflict if the target lacks its password, no node has opened it yet, or none is ready. */
  static async open(client: Client, name: string, waiting: Waiting): Promise<TargetReader> {
    const target = await client.get(BackupTarget, { name });
    const { reason, message = 'no node has opened it' } =
      conditionOf(target.status.conditions, 'Ready') ?? {};
    if (reason === 'SecretNotFound' || reason === 'InvalidSecret')
      throw new ApiError(
        'Conflict',
        `backup target "${name}" is not ready: ${message}; run 'gantry volume backup-target' with its location and --password-file`,
      );
    if (!target.status.repositoryId)
      throw new ApiError('Conflict', `backup target "${name}" is not ready: ${message}`);
    const [node] = nodesForTarget(target, dataNodes((await client.list(Node)).items));
    if (node === undefined) throw new ApiError('Conflict', `no ready node can read backup target "${name}"`);
    return new TargetReader(client, { target, node }, waiting);
  }

  async namespaces(only: Omit<TargetSelection, 'targetName'>): Promise<StoredNamespace[]> {
    await saveTaskSecret(this.#client, { target: this.#target });
    const stored = new Map<string, StoredNamespace>();
    for (const line of (await this.#run({})).sort()) {
      const [directory = '', claim = ''] = line.split('/');
      const [namespace = ''] = directory.split('.');
      if (!new RegExp(directoryPattern).test(directory) || dnsSubdomainError(claim)) continue;
      if ((only.namespace ?? namespace) !== namespace || (only.directory ?? directory) !== directory)
        continue;
      if (!stored.has(directory)) stored.set(directory, { directory, namespace, claims: [] });
      stored.get(directory)!.claims.push(claim);
    }
    return [...stored.values()];
  }

  async backupsOf(namespaces: readonly StoredNamespace[]): Promise<TargetContents> {
    const queue: StoredNamespace[] = [];
    for (const { claims, ...place } of namespaces) {
      await saveTaskSecret(this.#client, { target: this.#target, directory: place.directory });
      for (let at = 0; at < claims.length; at += claimsPerTask)
        queue.push({ ...place, claims: claims.slice(at, at + claimsPerTask) });
    }
    const parts: TargetContents[] = [];
    const work = async (): Promise<void> => {
      for (let part = queue.shift(); part; part = queue.shift()) parts.push(...(await this.#read(part)));
    };
    await Promise.all(Array.from({ length: tasksAtOnce }, work));
    this.#waiting.signal.throwIfAborted();
    const order = (one: StoredBackup): string => `${one.directory} ${one.claimName} ${one.startTime}`;
    return {
      backups: parts.flatMap(({ backups }) => backups).sort((a, b) => order(a).localeCompare(order(b))),
      problems: parts.flatMap(({ problems }) => problems).sort(),
    };
  }

  async #read(part: StoredNamespace): Promise<TargetContents[]> {
    if (this.#waiting.signal.aborted) return [];
    this.#waiting.onProgress?.(`reading ${part.directory}`);
    try {
      return (await this.#run(part)).map((line) => parseRepository(line, part));
    } catch (error) {
      return [{ backups: [], problems: [`${part.directory} cannot be read: ${messageOf(error)}`] }];
    }
  }

  /** Runs a listing task, and returns the lines of its listing. */
  async #run(scope: Partial<StoredNamespace>): Promise<string[]> {
    const place = { name: `backup-listing-${randomBytes(6).toString('hex')}`, node: this.#node };
    const draft = listingTask({ ...scope, target: this.#target }, place);
    const metadata = { ...draft.metadata, ownerReferences: [ownerReference(this.#target)] };
    const task = await this.#client.create(Task, { ...draft, metadata });
    try {
      await this.#untilSucceeded(task);
      const path = withQuery(objectPath(Task, task.metadata, 'log'), { container: 'main' });
      const log: string[] = [];
      for await (const line of lines(this.#client.stream(path, this.#waiting.signal))) log.push(line);
      const [begin = -1, end = -1] = listingBounds.map((bound) => log.indexOf(bound));
      if (begin < 0 || end < 0)
        throw new ApiError('Conflict', `node ${this.#node} returned an incomplete listing; try again`);
      return log.slice(begin + 1, end);
    } finally {
      await ignoringChanges(() => this.#client.delete(Task, task.metadata, { gracePeriodSeconds: 0 }));
    }
  }

  /** Polls instead of watching, because no watch event marks the timeout of a task that fails to start. */
  async #untilSucceeded({ metadata }: Task): Promise<void> {
    const { clock, signal } = this.#waiting;
    const hasSucceeded = async (): Promise<boolean> => {
      signal.throwIfAborted();
      const outcome = outcomeOf(await this.#client.get(Task, metadata), clock.now());
      if (outcome.state === 'failed')
        throw new ApiError('Conflict', `${outcome.message} (${outcome.reason})`);
      return outcome.state === 'succeeded';
    };
    await poll(hasSucceeded, { clock, intervalMs: pollMs, signal });
  }
}

/** Parses a line of `listSnapshotsScript`. Leaves out the snapshots that Gantry did not make, or that failed. */
function parseRepository(line: string, { directory, namespace }: StoredNamespace): TargetContents {
  const [, claimName = '', output = ''] = /^(\S*) ?(.*)$/s.exec(line) ?? [];
  let snapshots: { time: string; hostname?: string; tags?: string[] }[];
  try {
    snapshots = JSON.parse(output) ?? [];
  } catch {
    return { backups: [], problems: [`${directory}/${claimName} cannot be read: ${output.trim()}`] };
  }
  const backups = snapshots.flatMap(({ time, hostname, tags = [] }) => {
    const tag = tags.find((one) => /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(one));
    if (hostname !== 'gantry' || tag === undefined || tags.includes(failedTag)) return [];
    return [
      { directory, namespace, claimName, tag, startTime: timestamp(Date.parse(time)), ...parseTags(tags) },
    ];
  });
  return { backups, problems: [] };
}
