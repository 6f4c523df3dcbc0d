/**
 * Creates, finds and removes the namespaces of a rootless cluster (design 0124). Inside them the user is root, so the
 * network and the nodes work as in a cluster that root created.
 *
 * Invariant: while any process of the cluster is in its namespaces, no second set is created.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readlinkSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Clock } from '../../../lib/clock.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { clusterNameFlag } from '../../cluster-names.ts';
import { readJson, writeJson } from '../../host/json-file.ts';
import { identify, isAlive, type ProcessIdentity, terminate } from '../../host/process-identity.ts';
import { type ClusterHome, readRecord } from '../cluster-home.ts';
import { runIn } from '../network.ts';
import { enterHolder, startHolder, startNewHolder } from './holder.ts';

interface Namespaces {
  holder: ProcessIdentity;
  /** The kernel's name of the mount namespace, such as `mnt:[4026532201]`. The kernel reuses these names. */
  mounts: string;
  /** A random path that exists only in the mount namespace. The network namespace is mounted on it. */
  networkFile: string;
}

const fileOf = (home: ClusterHome): string => home.path('namespaces.json');

/**
 * Replaces /run with a writable file system. It links to the machine's entries, because resolv.conf often points into
 * /run, except to those that the nodes' programs write. /sys only serves as a temporary mount point.
 */
const prepareScript = `
mount -n -t tmpfs -o mode=755 tmpfs /sys
mkdir /sys/.host
mount -n --rbind /run /sys/.host
cd /sys
ln -s .host/* .
rm -f gantry gantry-* netns cni containerd containers crun runc lock mount xtables.lock
mkdir lock netns
cd /
mount -n --move /sys /run
: >"$0"
mount -n --bind /proc/self/ns/net "$0"
mount -n --make-rshared /
ip link set lo up`;

/** Returns the holder's PID, or undefined if it is not running. */
export async function runningHolder(home: ClusterHome): Promise<number | undefined> {
  const known = await readJson<Namespaces>(fileOf(home));
  return known && isAlive(known.holder) && isMember(known.holder.pid, known) ? known.holder.pid : undefined;
}

/** Returns the words that run a command inside the cluster's namespaces. A cluster that is not rootless needs none. */
export async function enterCommand(home: ClusterHome): Promise<string[]> {
  if (!(await readRecord(home))?.rootless) return [];
  const pid = await runningHolder(home);
  if (pid !== undefined) return enterHolder(pid);
  throw new ApiError(
    'ServiceUnavailable',
    `cluster ${home.name} is not running; start it with 'gantry up${clusterNameFlag(home.name)}'`,
  );
}

/** Creates the namespaces if they do not exist, and returns the holder's PID. The caller holds the cluster's lock. */
export async function ensureNamespaces(home: ClusterHome): Promise<number> {
  const create = async (pid: number): Promise<boolean> => {
    const networkFile = `/run/.network-${randomUUID()}`;
    await runIn({ enter: enterHolder(pid) }, ['sh', '-ec', prepareScript, networkFile]);
    return save(home, pid, networkFile);
  };
  return (await restoreHolder(home)) ?? startNewHolder(create);
}

/**
 * Replaces a holder that was killed, through another process in its namespaces. Returns the holder's PID, or undefined
 * if the namespaces are gone. The caller holds the cluster's lock.
 */
export async function restoreHolder(home: ClusterHome): Promise<number | undefined> {
  const [running, known] = [await runningHolder(home), await readJson<Namespaces>(fileOf(home))];
  if (running !== undefined || !known) return running;
  const [member] = membersOf(known);
  if (!member) return undefined;
  const prefix = [...enterHolder(member.pid), 'nsenter', `--net=${known.networkFile}`];
  return startHolder(prefix, (pid) => save(home, pid, known.networkFile));
}

/** Ends the holder and any other process in the namespaces. The kernel then removes their interfaces and mounts. */
export async function removeNamespaces(home: ClusterHome, clock: Clock): Promise<void> {
  const known = await readJson<Namespaces>(fileOf(home));
  if (known) await Promise.all(membersOf(known).map((member) => terminate(member, 1000, clock)));
  await rm(fileOf(home), { force: true });
}

async function save(home: ClusterHome, pid: number, networkFile: string): Promise<true> {
  const namespaces: Namespaces = { holder: identify(pid)!, mounts: mountsOf(pid)!, networkFile };
  await writeJson(fileOf(home), namespaces);
  return true;
}

const mountsOf = (pid: number): string | undefined =>
  tryOrUndefined(() => readlinkSync(`/proc/${pid}/ns/mnt`));

function isMember(pid: number, { mounts, networkFile }: Namespaces): boolean {
  return mountsOf(pid) === mounts && existsSync(`/proc/${pid}/root${networkFile}`);
}

/** Returns the processes in the mount namespace, oldest first, because a young one may be about to exit. */
function membersOf(known: Namespaces): ProcessIdentity[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && isMember(pid, known))
    .flatMap((pid) => identify(pid) ?? [])
    .sort((left, right) => Number(left.startTime) - Number(right.startTime));
}
