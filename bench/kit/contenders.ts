/**
 * The systems that a comparison can run: the working tree, an earlier commit, Kubernetes and a minimal server. Each
 * gets its own etcd, because in a shared one the writes and compactions of one would delay the others.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { buildCommit } from './commit-build.ts';
import { BenchCluster, ready } from './control-plane.ts';
import { kubernetesApiServer, kubernetesScheduler, startKubernetes } from './kubernetes-programs.ts';
import { useReleaseEngines } from './release-engines.ts';
import { UsageError } from './usage-error.ts';

export interface Contender {
  name: string;
  /** The names of its processes in `BenchCluster.cpuMs()`. */
  processes: { apiServer: string; scheduler?: string };
  startCluster(): Promise<BenchCluster>;
  /** Starts the remaining components, and returns the administrator's connection settings. */
  startComponents(cluster: BenchCluster): Promise<ClusterConfig>;
}

export const workingTree: Contender = {
  name: 'working tree',
  processes: { apiServer: 'apiserver', scheduler: 'scheduler' },
  startCluster: () => BenchCluster.start('etcd'),
  startComponents(cluster) {
    cluster.startPart('scheduler');
    return cluster.clusterConfig();
  },
};

export const kubernetes: Contender = {
  name: 'Kubernetes',
  processes: { apiServer: kubernetesApiServer, scheduler: kubernetesScheduler },
  startCluster: workingTree.startCluster,
  async startComponents(cluster) {
    await cluster.kill('apiserver');
    const { client, config } = await startKubernetes(cluster);
    client.close();
    return config;
  },
};

/** The cost of HTTPS, JSON and etcd alone (floor-server.ts). */
export const floor: Contender = {
  name: 'floor',
  processes: { apiServer: 'floor' },
  startCluster: workingTree.startCluster,
  async startComponents(cluster) {
    const config = await cluster.clusterConfig();
    const program = join(import.meta.dirname, 'floor-server.ts');
    const args = [new URL(config.server).port, cluster.storeUrl, cluster.pkiDirectory];
    await cluster.kill('apiserver');
    cluster.startProgram('floor', process.execPath, [program, ...args]);
    await ready(cluster.client);
    return config;
  },
};

/**
 * Builds a commit. Its own BenchCluster starts it, so that it runs with the flags and heap limits of its time.
 * In older commits, that class is `Cell` in cell.ts.
 */
export async function earlierCommit(name: string): Promise<Contender> {
  const directory = await buildCommit(name);
  const file = ['control-plane.ts', 'cell.ts']
    .map((each) => join(directory, 'bench/kit', each))
    .find(existsSync);
  if (!file) throw new UsageError(`commit ${name} has no control plane for benchmarks; choose a later one`);
  const kit = await import(pathToFileURL(file).href);
  const Cluster: typeof BenchCluster = kit.BenchCluster ?? kit.Cell;
  useReleaseEngines();
  return { ...workingTree, name, startCluster: () => Cluster.start('etcd') };
}
