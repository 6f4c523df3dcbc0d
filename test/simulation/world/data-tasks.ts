/** Models of the scripts that back up, restore, copy and move volumes. They take and report what the real ones do. */
import { timestamp } from '../../../api/meta/object-meta.ts';
import { listingBounds, paths } from '../../../controllers/storage/backups/restic-scripts.ts';
import { purposeOf, purposes } from '../../../controllers/storage/backups/restic-tasks.ts';
import { tagPrefixes } from '../../../controllers/storage/backups/snapshot-tags.ts';
import { fillPurpose } from '../../../controllers/storage/volumes/data-task.ts';
import { targetPath } from '../../../controllers/storage/volumes/populate/source.ts';
import { delay, delayBetween } from '../kernel/kernel.ts';
import { readRows, writeRows } from './rows.ts';
import { type Container, ProgramFailure } from './runtime.ts';

export async function runDataTask(container: Container): Promise<unknown> {
  const { host, env } = container;
  const purpose = purposeOf(container.task);
  if (purpose === 'move') return env['PEER'] === undefined ? new Promise(() => {}) : sendVolumes(container);
  if (purpose === fillPurpose) writeRows(host, container.sourceOf(targetPath), '');
  await delayBetween(200, 10_000);
  if (env['TARGET'] === undefined)
    return writeRows(host, container.sourceOf(targetPath), readRows(host, container.sourceOf('/source')));
  if (!host.world.reaches('backups'))
    throw new ProgramFailure(`TargetUnreachable: node ${host.name} cannot access the backup target`);
  const result = runRestic(container);
  await delayBetween(100, 2000);
  return result;
}

function runRestic(container: Container): unknown {
  const { host, env } = container;
  const { backups } = host.world;
  const words = (name: string): string[] => env[name]?.split(' ').filter(Boolean) ?? [];
  const repository = env['RESTIC_REPOSITORY']?.slice(`${env['TARGET']}/`.length) ?? '';
  const snapshots = backups.get(repository) ?? [];
  const find = (tag = '') => snapshots.findLast(({ tags }) => tags.includes(tag));
  const bytes = 2 ** 20;
  switch (purposeOf(container.task)) {
    case purposes.check:
      return { id: 'marker' };
    case purposes.backup: {
      const tags = [...words('TAGS'), ...words('DESCRIPTION_TAG'), tagPrefixes.bytes + bytes];
      const rows = readRows(host, container.sourceOf(paths.volume));
      backups.set(repository, [...snapshots, { time: timestamp(Date.now()), tags, rows }]);
      return {
        verifiedPercent: 100,
        restoreBytes: bytes,
        repositoryBytes: bytes,
        missing: words('EXPECTED_TAGS')
          .filter((tag) => !find(tag))
          .join(' '),
        summary: { snapshot_id: tags[0], total_bytes_processed: bytes, data_added: bytes },
      };
    }
    case purposes.deletion:
      backups.set(
        repository,
        snapshots.filter(({ tags }) => !words('TAGS').includes(tags[0]!)),
      );
      return { repositoryBytes: bytes };
    case purposes.confirmation: {
      const sized = (tag: string) => (words('UNMEASURED_TAGS').includes(tag) ? `${tag}=${bytes}` : tag);
      return { found: words('TAGS').filter(find).map(sized).join(' ') };
    }
    case purposes.listing: {
      const listed = (claim: string) =>
        backups
          .get(`${env['DIRECTORY']}/${claim}`)
          ?.map(({ time, tags }) => ({ time, tags, hostname: 'gantry' })) ?? [];
      const lines = env['DIRECTORY']
        ? words('CLAIMS').map((claim) => `${claim} ${JSON.stringify(listed(claim))}`)
        : [...backups.keys()].map((path) => `${path}/`);
      container.log = [listingBounds[0], ...lines, listingBounds[1], ''].join('\n');
      return undefined;
    }
    default: {
      const snapshot = find(env['TAGS']);
      if (!snapshot) throw new ProgramFailure('BackupNotFound: the target no longer holds the backup');
      return writeRows(host, container.sourceOf(paths.volume), snapshot.rows);
    }
  }
}

async function sendVolumes(sender: Container): Promise<void> {
  const { host, env, spec } = sender;
  const volumes = spec.mounts.filter(({ destination }) => destination.startsWith('/volumes/'));
  const contents = () => volumes.map(({ source }) => readRows(host, source));
  const copy = async (): Promise<string[]> => {
    const rows = contents();
    await delayBetween(200, 8000);
    const receiver = host.world.running.find(
      (one) => env['PEER'] === `${one.host.addressOf(one.task.metadata.uid!)}:${one.env['PORT']}`,
    );
    if (!receiver?.host.reaches(host)) throw new ProgramFailure('lost the connection to the target node');
    for (const [index, { destination }] of volumes.entries())
      writeRows(receiver.host, receiver.sourceOf(destination), rows[index]!);
    return rows;
  };
  await copy();
  sender.works = () => true;
  while (host.disk.readFileSync(`${sender.sourceOf('/signal')}/finish`).toString() !== 'true')
    await delay(500);
  if ((await copy()).join() !== contents().join())
    throw new ProgramFailure('a process wrote to the volume after its tasks had stopped');
}
