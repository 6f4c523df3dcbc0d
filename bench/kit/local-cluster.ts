/** Runs a real local cluster with `gantry up` for the duration of a measurement. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { type ClusterHome, clusterHome } from '../../cluster/local/cluster-home.ts';
import type { ComponentsRecord } from '../../cluster/supervisor.ts';
import { releaseTree } from '../../test/e2e/built-command.ts';
import { offlineUnlessIsolated } from '../../test/kit/isolated-network.ts';
import { cpuSeconds } from './process-usage.ts';

const release = releaseTree();
export const checkoutScript = resolve(import.meta.dirname, '../../gantry');
export const gantry = release ? join(release, 'bin/gantry') : checkoutScript;
export const quickstart = resolve(import.meta.dirname, '../../manifests/quickstart.yaml');

export interface LocalCluster {
  client: HttpClient;
  /** The path of the kubeconfig file. */
  kubeconfig: string;
  home: ClusterHome;
  /** The environment variables that point `gantry` commands at this cluster. */
  env: Record<string, string>;
}

/** Starts a cluster with `gantry up` and the given `flags`, runs `measure`, and deletes the cluster. */
export async function onLocalCluster<T>(
  measure: (cluster: LocalCluster) => Promise<T>,
  flags: readonly string[] = [],
): Promise<T> {
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  const env = { GANTRY_HOME: join(scratch, 'home'), KUBECONFIG: join(scratch, 'kubeconfig') };
  try {
    await execa(gantry, ['up', ...offlineUnlessIsolated, '--name', 'bench', ...flags], { env });
    const home = clusterHome('bench', { home: scratch, gantryHome: env.GANTRY_HOME, isRoot: true });
    const client = connect(await loadClusterConfig([env.KUBECONFIG]));
    try {
      return await measure({ client, kubeconfig: env.KUBECONFIG, home, env });
    } finally {
      client.close();
    }
  } finally {
    await execa(gantry, ['down', '--delete-volumes', '--name', 'bench'], { env, reject: false });
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Returns the record of the cluster's running component processes. */
export function partsOf({ partsFile }: ClusterHome): ComponentsRecord {
  return JSON.parse(readFileSync(partsFile, 'utf8'));
}

/** Returns the CPU time that the cluster's components have used so far. */
export function clusterCpuSeconds(home: ClusterHome): number {
  return Object.values(partsOf(home).parts).reduce((sum, { pid }) => sum + cpuSeconds(pid), 0);
}
