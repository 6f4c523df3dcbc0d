/** Gantry as `gantry up --etcd` starts it, and Kubernetes with all its controllers, each with simulated nodes. */
import { nodeLeaseNamespace } from '../../api/kinds/names.ts';
import { Lease } from '../../api/kinds/resources.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { kubeconfigOf } from '../../cluster/local/cluster-home.ts';
import { BenchCluster, createNodes, parallel } from './control-plane.ts';
import {
  kubernetesApiServer,
  kubernetesControllers,
  kubernetesScheduler,
  startKubernetes,
  startKubernetesControllers,
} from './kubernetes-programs.ts';
import { onLocalCluster, partsOf } from './local-cluster.ts';

export const componentTitles = ['API server', 'controllers', 'scheduler', 'etcd'];

export interface RunningSystem {
  config: ClusterConfig;
  client: HttpClient;
  /** A client that may report the status of Pods, and remove terminating ones. */
  kubelet: HttpClient;
  /** The processes of `componentTitles`, and then any others. */
  pids: number[];
}

export interface System {
  name: string;
  /** Runs `work` on a new cluster. */
  use<T>(nodes: number, work: (system: RunningSystem) => Promise<T>): Promise<T>;
}

export const installedGantry = (flags: readonly string[] = []): System => ({
  name: 'Gantry',
  use: (nodes, work) =>
    onLocalCluster(
      async ({ client, kubeconfig, home }) => {
        await createNodes(client, nodes);
        // Simulated nodes send no heartbeats, so their leases must outlast the benchmark.
        await parallel(nodes, 32, (index) =>
          client.create(Lease, {
            metadata: { namespace: nodeLeaseNamespace, name: `sim-${index}` },
            spec: { leaseDurationSeconds: 86_400 },
          }),
        );
        const { parts, supervisor } = partsOf(home);
        const names = new Set(['apiserver', 'controllers', 'scheduler', 'etcd-0', ...Object.keys(parts)]);
        const pids = [...[...names].map((name) => parts[name]!.pid), supervisor!.pid];
        const config = await loadClusterConfig([kubeconfig]);
        const kubelet = connect(await loadClusterConfig([kubeconfigOf(home, 'controllers')]));
        return work({ config, client, kubelet, pids }).finally(() => kubelet.close());
      },
      ['--etcd', '--nodes', '0', ...flags],
    ),
});

export const installedKubernetes: System = {
  name: 'Kubernetes',
  async use(nodes, work) {
    const cluster = await BenchCluster.start('etcd');
    try {
      await cluster.kill('apiserver');
      const { client, config } = await startKubernetes(cluster);
      await createNodes(client, nodes);
      startKubernetesControllers(cluster);
      const names = [kubernetesApiServer, kubernetesControllers, kubernetesScheduler, 'etcd-0'];
      const pids = names.map((name) => cluster.processes.get(name)!.pid!);
      return await work({ config, client, kubelet: client, pids }).finally(() => client.close());
    } finally {
      await cluster.stop();
    }
  },
};
