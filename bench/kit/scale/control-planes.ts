/** The control planes of the scale benchmark. Each has two API servers on one etcd. */
import { ClusterRoleBinding } from '../../../api/kinds/resources.ts';
import { registryPrefix } from '../../../api/server/objects/keys.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import type { HttpClient } from '../../../client/http-client.ts';
import type { BenchCluster } from '../control-plane.ts';
import {
  kubernetesApiServer,
  kubernetesControllers,
  kubernetesScheduler,
  startKubernetesApiServer,
  startKubernetesControllers,
  startKubernetesScheduler,
} from '../kubernetes-programs.ts';

export type SystemName = 'Gantry' | 'Kubernetes';

export interface ControlPlane {
  system: SystemName;
  cell: BenchCluster;
  /** The administrator's access to the server that survives. */
  client: HttpClient;
  config: ClusterConfig;
  /** The server that the benchmark kills. */
  second: { server: string; process: string };
  /** Where the API objects are stored. */
  store: { url: string; prefix: string };
  /** The processes of the controllers and the scheduler, which run only after `startDecidingParts`. */
  decidingParts: string[];
  startDecidingParts(): Promise<void>;
}

export function startControlPlane(system: SystemName, cell: BenchCluster): Promise<ControlPlane> {
  return system === 'Gantry' ? startGantry(cell) : startKubernetes(cell);
}

async function startGantry(cell: BenchCluster): Promise<ControlPlane> {
  const { server } = await cell.addApiServer();
  const decidingParts = ['controllers', 'scheduler'];
  return {
    system: 'Gantry',
    cell,
    client: cell.client,
    config: await cell.clusterConfig(),
    second: { server, process: `apiserver-${new URL(server).port}` },
    store: { url: cell.storeUrl, prefix: registryPrefix },
    decidingParts,
    async startDecidingParts() {
      for (const part of decidingParts) cell.startPart(part);
    },
  };
}

async function startKubernetes(cell: BenchCluster): Promise<ControlPlane> {
  const store = { url: `${cell.storeUrl}&prefix=/registry`, prefix: '/' };
  await cell.kill('apiserver');
  const { client, config } = await startKubernetesApiServer(cell);
  const secondProcess = `${kubernetesApiServer}-2`;
  const second = await startKubernetesApiServer(cell, secondProcess);
  second.client.close();
  // An agent also has the watches of kube-proxy and a network plugin, which the Node authorizer would refuse.
  const apiGroup = 'rbac.authorization.k8s.io';
  await client.create(ClusterRoleBinding, {
    metadata: { name: 'simulated-agents' },
    roleRef: { apiGroup, kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ apiGroup, kind: 'Group', name: 'system:nodes' }],
  });
  return {
    system: 'Kubernetes',
    cell,
    client,
    config,
    second: { server: second.config.server, process: secondProcess },
    store,
    decidingParts: [kubernetesControllers, kubernetesScheduler],
    async startDecidingParts() {
      await startKubernetesScheduler(cell, config);
      startKubernetesControllers(cell);
    },
  };
}
