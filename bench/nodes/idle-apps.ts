/**
 * Measures the memory and CPU time of all processes of a local cluster with idle applications, against the same cluster
 * before it had any. Each application has a repository of its own with one ConfigMap, so no workload is counted.
 *
 *   npm run bench -- idle-apps [--applications 100] [--settle 360] [--seconds 60]
 */
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { Application, Task } from '../../api/kinds/resources.ts';
import { systemClock as clock, sleep } from '../../lib/clock.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { sumBy } from '../../lib/sum.ts';
import { clusterProcesses, untilAsleep, withGitServer } from '../kit/application-cluster.ts';
import { gantry, type LocalCluster, partsOf } from '../kit/local-cluster.ts';
import { childCpuSeconds, cpuSeconds, proportionalBytes } from '../kit/process-usage.ts';
import type { Table } from '../kit/table.ts';

/** A deployer requests memory until it sleeps, so they cannot all start at once. */
const maxAwake = 15;
const groups = ['apiserver', 'controllers', 'scheduler', 'node'];

export async function run(args: string[]): Promise<Table> {
  const options = {
    applications: { type: 'string', default: '100' },
    // A component collects the garbage of the first releases once it has been idle for five minutes.
    settle: { type: 'string', default: '360' },
    seconds: { type: 'string', default: '60' },
  } as const;
  const { values } = parseArgs({ args, options });
  const times = { settle: Number(values.settle), seconds: Number(values.seconds) };
  const names = Array.from({ length: Number(values.applications) }, (_, index) => `app-${index}`);
  return withGitServer(async (cluster, server) => {
    const before = await usage(cluster, times);
    for (const [index, name] of names.entries()) {
      if (index >= maxAwake) await untilAsleep(cluster, names[index - maxAwake]!);
      const git = await server.repository(name);
      await git.push({ 'app.json': { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } } });
      await execa(gantry, ['app', 'create', name, '--git', git.url], { env: cluster.env });
    }
    for (const name of names) await untilAsleep(cluster, name);
    const after = await usage(cluster, times);
    const { items } = await cluster.client.list(Application);
    return {
      title: `A cluster of 3 nodes with idle applications, over ${times.seconds} s`,
      columns: [
        'applications',
        'processes',
        'tasks',
        '% of a core',
        'PSS, MiB',
        ...groups.map((name) => `of ${name}`),
      ],
      rows: [
        ['none', ...before],
        [names.length, ...after],
        ['difference', ...after.map((figure, column) => figure - before[column]!)],
      ],
      notes: [
        'The target for 100 applications is a difference of at most 100 MiB.',
        `${items.filter(({ status }) => status.idle?.asleep).length} deployers were asleep at the end.`,
      ],
    };
  });
}

async function usage(
  { home, client }: LocalCluster,
  { settle, seconds }: { settle: number; seconds: number },
): Promise<number[]> {
  await sleep(clock, settle * 1000);
  const pids = clusterProcesses(home);
  const total = (read: (pid: number) => number): number =>
    sumBy(pids, (pid) => tryOrUndefined(() => read(pid)) || 0);
  const usedSeconds = (): number => total((pid) => cpuSeconds(pid) + childCpuSeconds(pid));
  const start = usedSeconds();
  await sleep(clock, seconds * 1000);
  const share = ((usedSeconds() - start) * 100) / seconds;
  const mebibytes = (group: string): number =>
    sumBy(Object.entries(partsOf(home).parts), ([name, { pid }]) =>
      name.startsWith(group) ? proportionalBytes(pid) / 2 ** 20 : 0,
    );
  const tasks = (await client.list(Task)).items.length;
  return [pids.length, tasks, share, total(proportionalBytes) / 2 ** 20, ...groups.map(mebibytes)];
}
