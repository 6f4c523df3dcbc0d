/**
 * The operator's controller that spreads data evenly over the OSDs. Two modules of Ceph's manager normally do this,
 * the autoscaler and the balancer, so the controller acts only while the manager cannot load its modules.
 *
 * Invariant: the controller starts to move data only while all data has three copies and none is moving.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Node } from '../../../../api/kinds/resources.ts';
import { copies } from '../../../../api/kinds/storage/shared-storage.ts';
import { type ControllerDefinition, controller } from '../../../../client/controller.ts';
import { pools } from '../ceph-config.ts';
import { query, runCeph, runProgram } from './ceph.ts';
import type { Operator } from './cluster.ts';

/** An entry of `ceph osd pool ls detail`. Ceph changes both counts towards the target in small steps. */
export interface Pool {
  pool_name: string;
  pg_num: number;
  pg_placement_num: number;
  pg_num_target: number;
}

/** The copies of placement groups per OSD. Too few fill the OSDs unevenly, and Ceph warns above 250. */
const groupsPerOsd = { fewest: 20, wanted: 50, most: 200 };
const intervalMs = 60_000;

export function placementController(operator: Operator): ControllerDefinition {
  return controller(Node)
    .when(() => false)
    .watches(
      Node,
      () => ['placement'],
      ({ type }) => type !== 'updated',
    )
    .options({ name: 'shared-placement', concurrency: 1, backoff: { baseMs: 10_000, maxMs: 300_000 } })
    .reconcileKey(async () => {
      await spreadData(operator);
      return { requeueAfterMs: intervalMs };
    });
}

async function spreadData({ ceph, planBalance, latest }: Operator): Promise<void> {
  if (!latest?.lacksModules) return;
  const { isAvailable, isDegraded, isMoving, nodes } = latest.status;
  const osds = nodes.filter(({ state }) => state === 'Up').length;
  if (!isAvailable || isDegraded || isMoving || osds < copies) return;
  const all = await query<Pool[]>(ceph, 'osd', 'pool', 'ls', 'detail');
  const pool = all.find(({ pool_name }) => pool_name === pools.data);
  if (!pool || pool.pg_num !== pool.pg_num_target || pool.pg_placement_num !== pool.pg_num) return;
  const groups = decideGroupCount(pool.pg_num, osds);
  if (groups !== pool.pg_num) await ceph('osd', 'pool', 'set', pools.data, 'pg_num', `${groups}`);
  else if (osds > copies) for (const command of await planBalance()) await ceph(...command);
}

/** Returns the number of placement groups for the data pool. A change moves much data, so the tolerance is wide. */
export function decideGroupCount(current: number, osds: number): number {
  const perOsd = (current * copies) / osds;
  if (perOsd >= groupsPerOsd.fewest && perOsd <= groupsPerOsd.most) return current;
  return 2 ** Math.ceil(Math.log2((groupsPerOsd.wanted * osds) / copies));
}

/** Runs the balancer's algorithm with `osdmaptool`. Returns the arguments of the `ceph` commands that it proposes. */
export async function planBalance(): Promise<string[][]> {
  const directory = await mkdtemp(join(tmpdir(), 'balance-'));
  const [map, plan] = [join(directory, 'map'), join(directory, 'plan')];
  try {
    await runCeph('osd', 'getmap', '-o', map);
    const options = ['--upmap', plan, '--upmap-pool', pools.data, '--upmap-deviation', '1'];
    await runProgram('osdmaptool', [map, ...options], 'osdmaptool');
    const lines = (await readFile(plan, 'utf8')).split('\n');
    return lines
      .filter((line) => line.startsWith('ceph osd '))
      .map((line) => line.trim().split(' ').slice(1));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
