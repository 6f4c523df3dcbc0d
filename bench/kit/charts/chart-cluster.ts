/**
 * A new cluster in this process, on the real clock: the API server with its TLS listener, all controllers, the scheduler,
 * and three simulated nodes. It reports the writes of its clients from the audit log.
 */
import {
  defaultScheduler,
  nodeLeaseNamespace,
  systemNamespace,
  taskNetworksCondition,
} from '../../../api/kinds/names.ts';
import { builtinKinds } from '../../../api/kinds/registry.ts';
import { ConfigMap, Lease, Node, Pod } from '../../../api/kinds/resources.ts';
import type { AuditRecord } from '../../../api/server/access/audit.ts';
import { createAuthenticator } from '../../../api/server/access/authenticate.ts';
import { createTokenKey } from '../../../api/server/access/pki.ts';
import { progressKey } from '../../../api/server/objects/keys.ts';
import { createApiServer } from '../../../api/server/server.ts';
import { componentNames } from '../../../api/server/user.ts';
import { openMemoryStore } from '../../../api/store/memory-store.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import type { Client } from '../../../client/client.ts';
import { HttpClient } from '../../../client/http-client.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { InProcessTransport } from '../../../cluster/testing/test-cluster.ts';
import { poolOfFlag } from '../../../controllers/networking/load-balancer/address-pool.ts';
import { runControllers } from '../../../controllers/run-controllers.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { poll } from '../../../lib/poll.ts';
import { waitForObject } from '../../../operations/objects/object-wait.ts';
import { Scheduler } from '../../../scheduler/scheduler.ts';
import type { TestAuthority } from '../../../test/kit/test-authority.ts';
import { type PodEnd, podKubelet } from '../pod-kubelet.ts';

export interface ChartCluster {
  /** An administrator's client, whose requests are not reported. */
  client: Client;
  config: ClusterConfig;
  /** Resolves once no Pod is pending and nothing has been written for a moment, or after 30 s. */
  settle(): Promise<void>;
  stop(): Promise<void>;
}

export interface ChartClusterOptions {
  pki: TestAuthority;
  endOf: PodEnd;
  /** Gets every deletion, and each other write that comes through the listener, with its body. */
  onWrite(record: AuditRecord): void;
}

const inProcessGroup = 'bench:in-process';

export async function startChartCluster({ pki, endOf, onWrite }: ChartClusterOptions): Promise<ChartCluster> {
  const store = openMemoryStore({ clock, logger });
  const server = createApiServer({
    store,
    kinds: builtinKinds,
    authenticator: createAuthenticator(),
    tokenKeys: { signing: createTokenKey() },
    logger,
    audit: { write: onWrite, close: async () => {} },
    auditPolicy: () => ({
      omitStages: ['RequestReceived'],
      rules: [
        // The application controller deletes objects too.
        { level: 'Metadata', verbs: ['delete'] },
        { level: 'None', userGroups: [inProcessGroup] },
        { level: 'Request', verbs: ['create', 'update', 'patch'] },
        { level: 'None' },
      ],
    }),
  });
  const ended = new AbortController();
  const { signal } = ended;
  await server.start();
  const ca = pki.authority.certPem;
  const tls = { cert: pki.serving.certPem, key: pki.serving.keyPem, clientCa: ca };
  const { port } = await server.listen({ addresses: ['127.0.0.1'], port: 0, tls });
  server.aggregate(ca);
  const clientAs = (name: string, ...groups: string[]): Client =>
    new HttpClient({
      transport: new InProcessTransport(server, {
        name,
        groups: [...groups, 'system:authenticated', inProcessGroup],
      }),
    });
  const client = clientAs('bench', 'system:masters');
  for (const index of [0, 1, 2]) await createNode(client, `node-${index}`);

  const lastAtStart = { namespace: systemNamespace, name: 'extension-apiserver-authentication' };
  await waitForObject(client, { resource: ConfigMap, key: lastAtStart }, (found) => found !== undefined, {
    clock,
    signal,
  });

  const common = { client: clientAs(componentNames.controllers), component: 'bench', logger };
  const schedulerClient = clientAs(componentNames.scheduler);
  const scheduler = new Scheduler({ client: schedulerClient, name: defaultScheduler, logger });
  scheduler.watch();
  const loadBalancerPool = poolOfFlag('198.51.100.0/24');
  const running = Promise.all([
    runControllers({ ...common, signal, certificateAuthority: ca, loadBalancerPool }),
    scheduler.lead(schedulerClient, signal),
    new ControllerRuntime(common).add(podKubelet(endOf)).run(signal),
  ]);
  return {
    client,
    config: {
      server: `https://127.0.0.1:${port}`,
      namespace: 'default',
      ca,
      clientCertificate: pki.admin.certPem,
      clientKey: pki.admin.keyPem,
    },
    async settle() {
      let [seen, quietTurns] = [0, 0];
      // On a busy machine, one pause can pass without a controller getting its turn.
      const isSettled = async (): Promise<boolean> => {
        const { revision } = await store.get(progressKey);
        [seen, quietTurns] = [revision, revision === seen ? quietTurns + 1 : 0];
        if (quietTurns < 8) return false;
        quietTurns = 0;
        return (await client.list(Pod)).items.every(({ status }) => status.phase !== 'Pending');
      };
      await poll(isSettled, { clock, intervalMs: 30, timeoutMs: 30_000 });
    },
    async stop() {
      ended.abort();
      await running;
      await scheduler.stop();
      await server.close();
      await store.close();
    },
  };
}

async function createNode(client: Client, name: string): Promise<void> {
  const resources = { cpu: '32', memory: '128Gi', pods: '110', 'ephemeral-storage': '1Ti' };
  const labels = {
    'kubernetes.io/hostname': name,
    'kubernetes.io/os': 'linux',
    'kubernetes.io/arch': 'amd64',
  };
  // Simulated nodes send no heartbeats, so their leases must outlast the benchmark.
  await client.create(Lease, {
    metadata: { namespace: nodeLeaseNamespace, name },
    spec: { leaseDurationSeconds: 86_400 },
  });
  await client.create(Node, { metadata: { name, labels } });
  const status = {
    capacity: resources,
    allocatable: resources,
    conditions: ['Ready', taskNetworksCondition].map((type) => ({ type, status: 'True' })),
    volumeDirectory: '/volumes',
  };
  await client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
}
