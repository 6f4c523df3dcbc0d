/** Checks the file system of the machine's data directory. */
import { existsSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';
import { etcdReserveBytes } from '../../api/store/etcd-disk.ts';
import { type Finding, findingsOf, problemsOr } from './finding.ts';
import type { Host } from './host.ts';

const { ok, warning, failure } = findingsOf('disk');

export interface DiskFacts {
  directory: string;
  freeBytes: number;
  totalBytes: number;
  /** The file system's magic number, as in statfs(2). */
  type: number;
}

/** The file systems that cannot hold the writable layer of an overlay mount. */
const withoutOverlays = new Map([
  [0x794c7630, 'overlayfs'],
  [0x6969, 'NFS'],
]);
const lowBytes = 2 * 2 ** 30;
/** By default, the node agent evicts tasks while less than this share of the disk is free. */
const evictionShare = 0.05;

export async function checkDisk({ home, machine, runsAsRoot }: Host): Promise<Finding[]> {
  let existing = home.data;
  while (!existsSync(existing)) existing = dirname(existing);
  const { bavail, blocks, bsize, type } = statfsSync(existing);
  return judgeDisk(
    { directory: home.data, freeBytes: bavail * bsize, totalBytes: blocks * bsize, type },
    {
      hasEtcd: machine.server?.member !== undefined,
      hasContainers: runsAsRoot && machine.agent !== undefined && machine.agent.driver !== 'unconfined',
    },
  );
}

export function judgeDisk(
  { directory, freeBytes, totalBytes, type }: DiskFacts,
  { hasEtcd, hasContainers }: { hasEtcd: boolean; hasContainers: boolean },
): Finding[] {
  const free = `${directory} has ${sizeText(freeBytes)} of ${sizeText(totalBytes)} free`;
  const advice = 'free some space, or choose another disk with --data-dir';
  const problems: Finding[] = [];
  if (hasEtcd && freeBytes < etcdReserveBytes)
    problems.push(failure(`${free}, and etcd needs ${sizeText(etcdReserveBytes)} to start`, advice));
  else if (hasContainers && freeBytes < totalBytes * evictionShare)
    problems.push(
      warning(`${free}; below ${evictionShare * 100}%, a node evicts its tasks by default`, advice),
    );
  else if (freeBytes < lowBytes) problems.push(warning(`${free}, which images and logs soon fill`, advice));
  const fileSystem = withoutOverlays.get(type);
  if (hasContainers && fileSystem)
    problems.push(
      warning(
        `${directory} is on ${fileSystem}, which cannot hold the files of containers`,
        'choose a directory on ext4, XFS or Btrfs with --data-dir',
      ),
    );
  return problemsOr(problems, ok(free));
}

function sizeText(bytes: number): string {
  return bytes < 2 ** 30 ? `${Math.floor(bytes / 2 ** 20)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;
}
