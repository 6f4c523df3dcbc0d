/** R11 and R12 for volumes: a row that a database has written stays, unless a user or a fault destroys it. */
import { PersistentVolumeClaim, StatefulSet, VolumeBackup } from '../../../api/kinds/resources.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import { delay } from '../kernel/kernel.ts';
import { violate } from '../kernel/trace.ts';
import type { Command, Users } from '../scenario/users.ts';
import { readRows } from '../world/rows.ts';
import type { Container } from '../world/runtime.ts';
import { tenants, type World } from '../world/world.ts';
import { placeOf, snapshotOf } from './truth.ts';

/** What a database has written to one claim, and where. */
interface Ledger {
  key: string;
  rows: string;
  path: string;
}

/** The StatefulSet `cache` has `whenScaled: Delete`. Returns NaN for the claims of other workloads. */
const ordinalOf = ({ metadata }: PersistentVolumeClaim): number =>
  Number(/^data-cache-(\d)$/.exec(metadata.name)?.[1]);

/** Returns whether a command asks for the deletion of the claim. */
function deletes({ user, text }: Command, claim: PersistentVolumeClaim): boolean {
  const { namespace, name } = claim.metadata;
  if (text.startsWith(`gantry delete namespace ${namespace}`)) return true;
  if (user !== namespace) return false;
  const [, replicas] = /cache .*replicas[ =](\d)/.exec(text) ?? [];
  return ordinalOf(claim) >= Number(replicas) || new RegExp(`^gantry delete .*pvc/${name}\\b`).test(text);
}

export function checkData(world: World, users: Users): void {
  const { objects } = world;
  /** By the UID of the claim. */
  const ledgers = new Map<string, Ledger>();
  const released = new Set<string | undefined>();
  const claims = new WeakMap<Container, PersistentVolumeClaim>();
  users.onCommand.push((command) => {
    const release = () => {
      for (const claim of objects.list(PersistentVolumeClaim))
        if (deletes(command, claim)) released.add(claim.metadata.uid);
    };
    release();
    return release;
  });
  // A controller with a stale cache can still create a claim for a replica that the user has scaled away.
  objects.onChange(PersistentVolumeClaim, ({ before, after }) => {
    const set = !before && after && objects.get(StatefulSet, `${after.metadata.namespace}/cache`);
    if (set && ordinalOf(after) >= set.spec.replicas) released.add(after.metadata.uid);
  });

  const backedUp = new Set<string>();
  /** Accepts what a volume holds now if no row is missing, or if a user has asked for the rows of a backup. */
  const accept = (ledger: Ledger, rows: string): void => {
    const [namespace, name] = ledger.key.split('/');
    const isRestored = () =>
      backedUp.has(rows) &&
      users.ran(new RegExp(`^${namespace}: gantry volume restore ${name}(?! --as)|--namespace ${namespace}`))
        .length > 0;
    if (rows.startsWith(ledger.rows) || isRestored()) ledger.rows = rows;
    else
      violate(
        'R11 rows',
        `claim ${ledger.key} has ${rows.split('\n').length - 1} of its ${ledger.rows.split('\n').length - 1} rows`,
      );
  };

  world.onStart.push((container) => {
    const { metadata, spec } = container.task;
    const claim = objects.get(
      PersistentVolumeClaim,
      `${metadata.namespace}/${Object.keys(spec.claimPaths ?? {})[0]}`,
    );
    // The volumes of a preview are deleted with its branch.
    if (claim && tenants.includes(metadata.namespace!)) claims.set(container, claim);
    for (const { rows } of [...world.backups.values()].flat()) backedUp.add(rows);
  });
  world.onRow.push((container, found, row) => {
    const claim = claims.get(container);
    if (found !== '' && !found.startsWith(`${container.task.metadata.namespace} `))
      violate('R12 rows', `${container.name} reads the data of another namespace`);
    // A task on a removed node can go on writing to a volume that its claim has left.
    if (!claim || released.has(claim.metadata.uid) || !world.taskOf(container)) return;
    const ledger = ledgers.get(claim.metadata.uid!);
    if (ledger) accept(ledger, found);
    ledgers.set(claim.metadata.uid!, {
      key: keyOf(claim),
      rows: found + row,
      path: container.sourceOf('/data')!,
    });
  });
  world.process.after(0, async () => {
    for (; ; await delay(5000))
      for (const [uid, ledger] of ledgers) {
        const claim = objects.get(PersistentVolumeClaim, ledger.key);
        const place = claim?.metadata.uid === uid ? placeOf(world, claim) : undefined;
        if (released.has(uid) || world.lostPaths.has(place?.path ?? ledger.path)) continue;
        if (!place || place.machine.isGone)
          violate('R11 claim', `claim ${ledger.key}, its volume or its machine was deleted`);
        else accept(ledger, readRows(place.machine, place.path));
      }
  });
  checkBackups(world, users, ledgers);
}

function checkBackups(world: World, users: Users, ledgers: ReadonlyMap<string, Ledger>): void {
  const { objects } = world;
  /** The rows that each claim had when a backup was requested, by the backup's UID. */
  const due = new Map<string | undefined, Map<string | undefined, string>>();
  objects.onChange(VolumeBackup, ({ before, after }) => {
    if (!after) return;
    const { metadata, status } = after;
    if (!due.has(metadata.uid))
      due.set(metadata.uid, new Map([...ledgers].map(([uid, { rows }]) => [uid, rows])));
    if (status.phase !== 'Completed') return;
    if (before && !['Completed', 'Unknown'].includes(before.status.phase)) {
      const rows =
        users.ran(/ restore /).length > 0 ? '' : (due.get(metadata.uid)?.get(status.claim?.uid) ?? '');
      if (!snapshotOf(world, after)?.rows.startsWith(rows))
        violate('R13 backup', `backup ${keyOf(after)} is Completed, but lacks rows`);
    }
    const isSibling = (other: VolumeBackup) =>
      !other.metadata.deletionTimestamp &&
      other.status.claim?.uid === status.claim?.uid &&
      snapshotOf(world, other);
    const expires =
      metadata.deletionTimestamp &&
      !before?.metadata.deletionTimestamp &&
      users.ran(/delete (volumebackups|namespace)/).length === 0;
    if (expires && !objects.list(VolumeBackup).some(isSibling))
      violate('R11 backup', `${keyOf(after)}, the last backup of its claim, was deleted`);
  });
}
