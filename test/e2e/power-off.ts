/**
 * Simulates a power loss on one node: detaches it from the supervisor, then kills its agent, shims and
 * containers at once.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeJson } from '../../cluster/host/json-file.ts';
import { signal } from '../../cluster/host/process-identity.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { eventually } from '../kit/eventually.ts';
import type { LocalCluster } from './local-cluster.ts';

export async function powerOffNode(cluster: LocalCluster, node: string): Promise<void> {
  const { record, parts } = cluster;
  await writeJson(join(cluster.directory, 'cluster.json'), {
    ...record,
    nodes: record.nodes.filter(({ name }) => name !== node),
  });
  if (parts.supervisor) signal(parts.supervisor, 'SIGHUP');
  const agent = parts.parts[`node-${node}`];
  await eventually(`the agent of ${node} stays dead`, async () => {
    const running = cluster.parts.parts[`node-${node}`] ?? agent;
    if (running) signal(running, 'SIGKILL');
    for (const pid of processesOf(cluster, node)) process.kill(pid, 'SIGKILL');
    await sleep(systemClock, 300);
    return processesOf(cluster, node).length === 0;
  });
  // Restore the record, so that `down` still cleans up the node.
  await writeJson(join(cluster.directory, 'cluster.json'), record);
}

/** Returns the PIDs of the node's agent, helpers and containers. */
function processesOf(cluster: LocalCluster, node: string): number[] {
  const marker = `/gantry/${cluster.machineName}/${node}`;
  const runDirectory = `${cluster.runDirectory}/${node}/`;
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => {
      try {
        const cgroups = readFileSync(`/proc/${pid}/cgroup`, 'utf8');
        const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
        return (
          cgroups.includes(`${marker}/`) ||
          command.includes(runDirectory) ||
          command.includes(`--cgroup-parent ${marker} `)
        );
      } catch {
        return false;
      }
    });
}
