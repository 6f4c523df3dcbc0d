/** A local cluster with a Git server, and what the cluster uses of the machine, for the benchmarks of applications. */
import { readdirSync, readFileSync } from 'node:fs';
import { deployerName } from '../../api/kinds/applications/application-names.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Application, Task } from '../../api/kinds/resources.ts';
import { type ClusterHome, readRecord } from '../../cluster/local/cluster-home.ts';
import { systemClock as clock } from '../../lib/clock.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { poll } from '../../lib/poll.ts';
import { GitServer } from '../../test/kit/git-server.ts';
import { type LocalCluster, onLocalCluster, partsOf } from './local-cluster.ts';
import { childrenOf } from './process-usage.ts';

export function withGitServer<T>(
  measure: (cluster: LocalCluster, server: GitServer) => Promise<T>,
): Promise<T> {
  return onLocalCluster(async (cluster) => {
    const server = await GitServer.start((await readRecord(cluster.home))!.bridge!.address);
    return measure(cluster, server).finally(() => server.stop());
  });
}

export async function until(what: string, check: () => Promise<unknown>, intervalMs = 50): Promise<void> {
  if (!(await poll(check, { clock, intervalMs, timeoutMs: 300_000 })))
    throw new Error(`timed out waiting for ${what}`);
}

export function untilAsleep({ client }: LocalCluster, name: string): Promise<void> {
  const namespace = 'default';
  const labelSelector = `${jobNameLabel}=${deployerName(name)}`;
  const isAsleep = async (): Promise<unknown> =>
    (await client.get(Application, { namespace, name })).status.idle?.asleep &&
    (await client.list(Task, { namespace, labelSelector })).items.length === 0;
  return until(`the deployer of ${name} to sleep`, isAsleep, 1000);
}

/** Returns the components, their children, the containers' monitors, and all processes of tasks, including zombies. */
export function clusterProcesses(home: ClusterHome): number[] {
  const components = Object.values(partsOf(home).parts).map(({ pid }) => pid);
  const namesCluster = (pid: string): boolean =>
    ['cmdline', 'cgroup'].some((file) => {
      const text = tryOrUndefined(() => readFileSync(`/proc/${pid}/${file}`, 'utf8')) ?? '';
      return text.includes(home.machineName) || text.includes(home.directory);
    });
  const named = readdirSync('/proc').filter((pid) => /^\d+$/.test(pid) && namesCluster(pid));
  const found = new Set([...components, ...named.map(Number)]);
  for (const pid of found) for (const child of childrenOf(pid)) found.add(child);
  return [...found];
}
