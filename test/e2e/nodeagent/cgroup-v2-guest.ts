/**
 * Runs inside the user-mode Linux guest of cgroup-v2.test.ts, and exercises the real driver and cgroup code
 * on cgroup v2. Writes its observations to `<scratch>/seen.json`.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { buildCgroupOf, prepareBuildCgroup } from '../../../nodeagent/cgroup/build-cgroup.ts';
import { type Cgroups, detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { openCpuPool } from '../../../nodeagent/cpus-and-devices/open-cpu-pool.ts';
import { OciRuntime } from '../../../nodeagent/runtime/oci/oci-runtime.ts';
import type { ContainerState } from '../../../nodeagent/runtime/runtime.ts';
import type { ContainerLimits } from '../../../nodeagent/task/limits.ts';
import { eventually } from '../../kit/eventually.ts';

export interface GuestObservations {
  version?: number;
  /** The CPU usage in cores, measured with a limit of 0.3. */
  cores?: number;
  rssBytes?: number;
  /** The CPU usage after a resize to 0.7 cores and 48 MiB. */
  resizedCores?: number;
  resizedMemory?: string;
  resizeProblem?: string;
  /** The error from enabling exclusive cores. The guest kernel has one core and no cpuset controller. */
  cpuPolicy?: string;
  eater?: ContainerState;
  eaterOomKills?: number;
  /** The final state of a container that forks twelve processes with a limit of six. */
  forks?: ContainerState;
  /** The cgroup information visible inside a container, and the memory limit that Node.js detects. */
  inside?: string;
  /** The CPU weight of the builds of a node with two cores. */
  buildWeight?: string;
  /** The cgroups that remain at the end. */
  left?: string[];
  problem?: string;
}

const scratch = process.argv[2] ?? '/tmp';
const seen: GuestObservations = {};
const runtime = new OciRuntime({
  rootDirectory: join(scratch, 'root'),
  runDirectory: '/run/gantry',
  logger: silentLogger,
});

async function run(
  cgroups: Cgroups,
  cid: string,
  script: string,
  asked: Partial<ContainerLimits>,
): Promise<string> {
  const cgroupPath = `/gantry/v2/${cid}`;
  const limits = { cpuShares: 1024, pids: 64, oomScoreAdj: 0, ...asked };
  await cgroups.create(dirname(cgroupPath));
  await cgroups.createBelow(cgroupPath);
  await cgroups.limit(cgroupPath, limits);
  const refusal = await runtime.create({
    cid,
    cgroupPath,
    limits,
    logPath: join(scratch, `${cid}.log`),
    hostname: cid,
    args: ['sh', '-c', script],
    env: ['PATH=/usr/bin:/bin'],
    workingDir: '/',
    user: { uid: 0, gid: 0 },
    root: { from: 'host' },
    readOnlyRoot: false,
    mounts: [],
  });
  if (refusal) throw new Error(refusal.message);
  await runtime.start(cid);
  return cgroupPath;
}

async function ended(cid: string): Promise<ContainerState> {
  return eventually(`${cid} ends`, async () => {
    const state = await runtime.state(cid);
    return state.status === 'exited' && state;
  });
}

/**
 * Returns the highest of several measurements, because a busy host may keep the container below its limit for
 * a while.
 */
async function measureCores(cgroups: Cgroups, path: string, limit: number): Promise<number> {
  let most = 0;
  for (let tries = 0; tries < 15 && most < limit * 0.9; tries++) {
    const [before, startMs] = [cgroups.usage(path), systemClock.monotonicMs()];
    await sleep(systemClock, 4000);
    const { cpuNanos } = cgroups.usage(path);
    most = Math.max(most, (cpuNanos - before.cpuNanos) / 1e6 / (systemClock.monotonicMs() - startMs));
  }
  return most;
}

async function remove(cgroups: Cgroups, cid: string, path: string): Promise<void> {
  await runtime.delete(cid);
  await cgroups.killAll(path);
  await cgroups.remove(path);
}

try {
  const cgroups = await detectCgroups();
  if (!cgroups) throw new Error('no control groups were found');
  seen.version = cgroups.version;

  const busy = await run(cgroups, 'busy', 'while :; do :; done', { cpuMilli: 300 });
  await sleep(systemClock, 1000);
  seen.cores = await measureCores(cgroups, busy, 0.3);
  seen.rssBytes = cgroups.usage(busy).rssBytes;
  const more = { cpuMilli: 700, cpuShares: 1024, memoryBytes: 48 * 2 ** 20, pids: 64, oomScoreAdj: 0 };
  await cgroups.limit(busy, more);
  seen.resizeProblem = (await runtime.update('busy', more)) ?? '';
  seen.resizedCores = await measureCores(cgroups, busy, 0.7);
  seen.resizedMemory = readFileSync(`/sys/fs/cgroup${busy}/busy/memory.max`, 'utf8').trim();
  await remove(cgroups, 'busy', busy);

  await prepareBuildCgroup(cgroups, '/gantry/v2', { cpuShares: 2048, memoryBytes: 2 ** 29, pids: 64 });
  const builds = buildCgroupOf('/gantry/v2');
  await cgroups.createBelow(`${builds}/task`);
  seen.buildWeight = readFileSync(`/sys/fs/cgroup${builds}/cpu.weight`, 'utf8').trim();
  await cgroups.remove(builds);

  const flags = { cpuPolicy: 'static' as const, cgroupParent: '/gantry/v2' };
  const reserves = { system: { cpu: '1' }, agent: {} };
  const pool = { flags: { ...flags, reserves }, cgroups, records: () => [], logger: silentLogger };
  seen.cpuPolicy = await openCpuPool(pool).then(
    () => 'opened',
    (error: Error) => error.message,
  );

  const eater = await run(cgroups, 'eater', 'a=x; while :; do a=$a$a; done', { memoryBytes: 32 * 2 ** 20 });
  seen.eater = await ended('eater');
  seen.eaterOomKills = cgroups.usage(eater).oomKills;
  await remove(cgroups, 'eater', eater);

  const look = 'cat /proc/self/cgroup; grep cgroup2 /proc/self/mountinfo; cat /sys/fs/cgroup/memory.max';
  const node = 'node -p "process.constrainedMemory()"';
  const looker = await run(cgroups, 'looker', `${look}; ${node}`, { memoryBytes: 256 * 2 ** 20 });
  await ended('looker');
  seen.inside = readFileSync(join(scratch, 'looker.log'), 'utf8');
  await remove(cgroups, 'looker', looker);

  const many = 'for i in 1 2 3 4 5 6 7 8 9 10 11 12; do sleep 5 & done; wait';
  const forks = await run(cgroups, 'forks', many, { pids: 6 });
  seen.forks = await ended('forks');
  await remove(cgroups, 'forks', forks);

  await cgroups.removeIfEmpty('/gantry/v2');
  await cgroups.removeIfEmpty('/gantry');
  seen.left = readdirSync('/sys/fs/cgroup').filter((name) => name.includes('gantry'));
} catch (error) {
  seen.problem = String((error as Error).stack);
}
writeFileSync(join(scratch, 'seen.json'), JSON.stringify(seen));
await runtime.close();
process.exit(0);
