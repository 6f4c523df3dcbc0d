/**
 * The operator's controller for Ceph as a whole. It creates the file system, takes departed nodes out of Ceph,
 * and reports Ceph's health. Ceph rebuilds and rebalances copies by itself.
 */
import {
  ConfigMap,
  Lease,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../../api/kinds/resources.ts';
import {
  isExcluded,
  type Monitor,
  type SharedStatus,
  settingsOf,
  sharedStorage,
  statusAnnotation,
  statusLease,
} from '../../../../api/kinds/storage/shared-storage.ts';
import { hasReason } from '../../../../api/meta/api-error.ts';
import { microTimestamp } from '../../../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
} from '../../../../client/controller.ts';
import { succeeds } from '../../../../lib/succeeds.ts';
import { fileSystem, pools } from '../ceph-config.ts';
import { type Ceph, type CephStatus, failedModulesCheck, query, type TreeEntry } from './ceph.ts';
import { reportOnClaims } from './claim-health.ts';
import { decideOsds, type Osd, type OsdAction, osdsOf, statusOf } from './health.ts';
import { evictMount, listMounts } from './mounts.ts';
import type { Subvolumes } from './subvolumes.ts';
import { updateMonitorsInSecrets } from './volume-objects.ts';

/** The operator's ways to act on Ceph. */
export interface CephTools {
  ceph: Ceph;
  subvolumes: Subvolumes;
  /** Resolves with the arguments of the `ceph` commands that would fill the OSDs more evenly. */
  planBalance: () => Promise<string[][]>;
}

/** What the operator's controllers share during one term of leadership. */
export interface Operator extends CephTools {
  /** The latest report. Unset while Ceph does not respond. */
  latest?: { status: SharedStatus; monitors: Monitor[]; lacksModules: boolean };
  /** The nodes that existed when the operator last evicted the mounts of deleted nodes. */
  fencedAt?: ReadonlySet<string>;
}

const key = 'cluster';
const intervalsMs = { available: 10_000, unavailable: 2000 };

export function clusterController(operator: Operator): ControllerDefinition {
  return controller(Node)
    .when(() => false)
    .watches(
      Node,
      () => [key],
      (change) => change.type !== 'updated' || isExcluded(change.old) !== isExcluded(change.object),
    )
    .reads(PersistentVolume)
    .reads(PersistentVolumeClaim)
    .options({ name: 'shared-cluster', concurrency: 1, backoff: { baseMs: 1000, maxMs: 5000 } })
    .reconcileKey(async (_key, context) => {
      const { isAvailable } = await reconcileCluster(operator, context);
      return { requeueAfterMs: isAvailable ? intervalsMs.available : intervalsMs.unavailable };
    });
}

async function reconcileCluster(operator: Operator, context: ReconcileContext): Promise<SharedStatus> {
  const { ceph } = operator;
  const { cache, client } = context;
  const monitors = settingsOf(await client.get(ConfigMap, sharedStorage))?.monitors ?? [];
  const { report, osds } = await examine(ceph).catch(async (error: unknown) => {
    delete operator.latest;
    await reportOnClaims(undefined, context);
    throw error;
  });
  const status = statusOf(report, osds);
  await publish(status, context);
  if (JSON.stringify(operator.latest?.monitors) !== JSON.stringify(monitors))
    await updateMonitorsInSecrets(monitors, context);
  operator.latest = { status, monitors, lacksModules: failedModulesCheck in report.health.checks };
  await reportOnClaims(status, context);
  if (report.fsmap.id === undefined && osds.length > 0) await createFileSystem(ceph);
  if (report.monmap.num_mons > status.quorum.length) await removeOtherMonitors(ceph, monitors);
  const isWanted = (name: string): boolean => {
    const node = cache(Node).get(name);
    return node !== undefined && !isExcluded(node);
  };
  for (const action of decideOsds(osds, isWanted)) await actOnOsd(ceph, action);
  if (status.isAvailable) await fenceDeletedNodes(operator, context);
  return status;
}

async function examine(ceph: Ceph): Promise<{ report: CephStatus; osds: Osd[] }> {
  const report = await query<CephStatus>(ceph, 'status');
  if (report.mgrmap.available)
    return { report, osds: osdsOf((await query<{ nodes: TreeEntry[] }>(ceph, 'osd', 'df', 'tree')).nodes) };
  // Only a manager can list the OSDs. A cluster without a file system has no data to account for yet.
  if (report.fsmap.id === undefined) return { report, osds: [] };
  throw new Error('Ceph has no active manager');
}

async function publish(status: SharedStatus, { client, clock }: ReconcileContext): Promise<void> {
  const metadata = { ...statusLease, annotations: { [statusAnnotation]: JSON.stringify(status) } };
  const body = { metadata, spec: { renewTime: microTimestamp(clock.now()) } };
  await client.patch(Lease, statusLease, { type: 'merge', body }).catch((error: unknown) => {
    if (!hasReason(error, 'NotFound')) throw error;
    return client.create(Lease, body);
  });
}

/** Pools have three copies by default, and get more placement groups later (see placement.ts). */
async function createFileSystem(ceph: Ceph): Promise<void> {
  await ceph('osd', 'pool', 'create', pools.metadata, '16');
  await ceph('osd', 'pool', 'create', pools.data, '32');
  await ceph('fs', 'new', fileSystem, pools.metadata, pools.data);
}

async function removeOtherMonitors(ceph: Ceph, wanted: readonly Monitor[]): Promise<void> {
  const { mons } = await query<{ mons: { name: string }[] }>(ceph, 'mon', 'dump');
  for (const { name } of mons)
    if (wanted.length > 0 && !wanted.some(({ id }) => id === name)) await ceph('mon', 'remove', name);
}

async function actOnOsd(ceph: Ceph, action: OsdAction): Promise<void> {
  const id = `${action.id}`;
  if (action.do !== 'purge') return void (await ceph('osd', action.do, id));
  const isSafe = await succeeds(ceph('osd', 'safe-to-destroy', id));
  if (isSafe) await ceph('osd', 'purge', id, '--yes-i-really-mean-it');
}

/**
 * Evicts the mounts of nodes that were deleted. Their tasks are replaced, so Ceph must refuse their writes even
 * if the machine is still running.
 */
async function fenceDeletedNodes(operator: Operator, { cache, client }: ReconcileContext): Promise<void> {
  const { ceph, fencedAt } = operator;
  const cached = cache(Node).list();
  if (!fencedAt || [...fencedAt].some((name) => !cache(Node).get(name))) {
    const mounts = await listMounts(ceph);
    // A node may have joined and mounted a volume before the cache shows it.
    const nodes = new Set((await client.list(Node)).items.map(({ metadata }) => metadata.name));
    for (const mount of mounts) if (!nodes.has(mount.node)) await evictMount(ceph, mount);
  }
  operator.fencedAt = new Set(cached.map(({ metadata }) => metadata.name));
}
