/** Turns Ceph's reports into the status of shared storage, and decides what happens to each OSD. Pure functions. */
import { copies, type SharedStatus, type StorageNode } from '../../../../api/kinds/storage/shared-storage.ts';
import { crushHostPrefix } from '../jobs.ts';
import { type CephStatus, failedModulesCheck, type TreeEntry } from './ceph.ts';

/** The Ceph daemon that stores data on one node. After a disk replacement, a node has two until the old is purged. */
export interface Osd {
  id: number;
  node: string;
  isUp: boolean;
  isIn: boolean;
  isEmpty: boolean;
  sizeBytes: number;
  usedBytes: number;
}

/** Ceph stops all writes when one OSD is 95% full, and it does not fill OSDs evenly. */
const usableFraction = 0.75;

export function osdsOf(tree: readonly TreeEntry[]): Osd[] {
  const byId = new Map(tree.map((entry) => [entry.id, entry]));
  return tree
    .filter(({ type, name }) => type === 'host' && name.startsWith(crushHostPrefix))
    .flatMap(({ name, children = [] }) =>
      children
        .flatMap((id) => byId.get(id) ?? [])
        .map(({ id, status, reweight, pgs, crush_weight = 0, kb_used }) => ({
          id,
          node: name.slice(crushHostPrefix.length),
          isUp: status === 'up',
          isIn: reweight > 0,
          isEmpty: pgs === 0,
          sizeBytes: Math.round(crush_weight * 2 ** 40),
          usedBytes: kb_used * 1024,
        })),
    );
}

export function statusOf(ceph: CephStatus, osds: readonly Osd[]): SharedStatus {
  const groups = (ceph.pgmap.pgs_by_state ?? []).map(({ state_name }) => state_name);
  const someGroupIs = (state: RegExp): boolean => groups.some((group) => state.test(group));
  const nodes = nodesOf(osds);
  return {
    isAvailable:
      ceph.fsmap.by_rank.some(({ status }) => status === 'up:active') &&
      groups.length > 0 &&
      groups.every((group) => group.split('+').includes('active')) &&
      !someGroupIs(/stale|unfound/),
    // The states of the placement groups lag behind those of the OSDs.
    isDegraded:
      groups.length === 0 ||
      someGroupIs(/degraded|undersized|inconsistent|unknown|stale|down|incomplete|peer/) ||
      osds.some(({ isUp, isIn }) => isIn && !isUp),
    isMoving: someGroupIs(/backfill|recover/),
    quorum: ceph.quorum_names,
    nodes,
    capacityBytes: capacityOf(nodes),
    // The operator needs no module of the manager, and the administrator could do nothing about that warning.
    warnings: Object.entries(ceph.health.checks)
      .filter(([check]) => check !== failedModulesCheck)
      .map(([, { summary }]) => summary.message),
  };
}

function nodesOf(osds: readonly Osd[]): StorageNode[] {
  const nodes = new Map<string, StorageNode>();
  for (const { node: name, isUp, isIn, isEmpty, sizeBytes, usedBytes } of osds) {
    const outState = isEmpty ? 'Empty' : 'Leaving';
    const state = isUp ? (isIn ? 'Up' : outState) : 'Down';
    if (isUp || !nodes.has(name)) nodes.set(name, { name, state, sizeBytes, usedBytes });
  }
  return [...nodes.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Returns the usable bytes. Each copy needs its own node, so the smaller nodes limit what the largest can hold. */
function capacityOf(nodes: readonly StorageNode[]): number {
  const sizes = nodes.map(({ sizeBytes }) => sizeBytes).sort((a, b) => b - a);
  const limits = Array.from(
    { length: copies },
    (_, skipped) => sizes.slice(skipped).reduce((sum, size) => sum + size, 0) / (copies - skipped),
  );
  return Math.floor(Math.min(...limits) * usableFraction);
}

export interface OsdAction {
  /** `purge` removes the OSD from Ceph, but only if Ceph confirms that all data has enough other copies. */
  do: 'in' | 'out' | 'purge';
  id: number;
}

/** `isWanted` reports whether a node exists and may hold data. */
export function decideOsds(osds: readonly Osd[], isWanted: (node: string) => boolean): OsdAction[] {
  const runningNodes = new Set(osds.filter(({ isUp }) => isUp).map(({ node }) => node));
  return osds.flatMap(({ id, node, isUp, isIn }): OsdAction[] => {
    const isReplaced = !isUp && runningNodes.has(node);
    if (isWanted(node) && !isReplaced) return isUp && !isIn ? [{ do: 'in', id }] : [];
    if (isIn) return [{ do: 'out', id }];
    return isUp ? [] : [{ do: 'purge', id }];
  });
}
