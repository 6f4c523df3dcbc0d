/** What the step `cost SUBJECT` measures. The workloads and their kubelet are those of `npm run bench -- workloads`. */
import { nodeLeaseNamespace } from '../../../api/kinds/names.ts';
import { Lease, Task } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { runDeployments, runJobs, startObserver } from '../../../bench/kit/workload-lifecycles.ts';
import type { Client } from '../../../client/client.ts';
import { adminUser } from '../../../cluster/testing/test-cluster.ts';
import { createSimulatedNodes } from '../../../nodeagent/simulated/simulated-nodes.ts';
import { delay } from '../kernel/kernel.ts';
import type { Users } from '../scenario/users.ts';
import type { World } from '../world/world.ts';
import { kubeletUser, startMeter } from './meter.ts';

/** Longer than any postponed write waits. */
const settleMs = 15_000;

/** A subject prepares the cluster, and returns the work to measure. */
type Subject = (world: World, users: Users) => Promise<() => Promise<unknown>>;

async function startKubelet({ network }: World): ReturnType<typeof startObserver> {
  const client: Client = network.client(adminUser);
  await createSimulatedNodes(client, 1);
  await client.create(Lease, {
    metadata: { namespace: nodeLeaseNamespace, name: 'sim-1' },
    spec: { leaseDurationSeconds: 300 },
  });
  return startObserver(network.client(kubeletUser));
}

const lifeOf =
  (run: typeof runJobs): Subject =>
  async (world) => {
    const observer = await startKubelet(world);
    return () => run(observer, { client: world.network.client(adminUser), namespace: 'red', count: 1 });
  };

const subjects: Record<string, Subject> = {
  deployment: lifeOf(runDeployments),
  job: lifeOf(runJobs),

  /** One minute of a real agent without tasks. */
  async 'idle-node'(world) {
    world.addMachine('n1');
    return () => delay(60_000 - settleMs);
  },

  /** One report for a task of each of these workloads. */
  async 'usage-reports'(world, users) {
    const { client } = await startKubelet(world);
    for (const manifest of ['api', 'web', 'daemon']) await users.run('red', `apply ${manifest}`);
    const used = { cpu: '10m', memory: '10Mi' };
    return async () => {
      const usage = {
        time: timestamp(Date.now()),
        windowSeconds: 60,
        p50: used,
        p95: used,
        p99: used,
        peak: used,
      };
      const patch = { type: 'merge', body: { status: { usage } } } as const;
      for (const { metadata } of world.objects.list(Task))
        await client.patch(Task, metadata, patch, { subresource: 'status' });
    };
  },
};

export async function measureCost(world: World, users: Users, name: string): Promise<void> {
  const subject = subjects[name];
  if (!subject) throw new Error(`unknown subject "${name}"; use one of ${Object.keys(subjects).join(', ')}`);
  const work = await subject(world, users);
  await delay(settleMs);
  startMeter(world);
  await work();
  await delay(settleMs);
}
