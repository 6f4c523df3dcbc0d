/**
 * A hub and its members on one virtual clock. Each member has one simulated node with 32 CPUs, and grants the hub
 * only the permissions of `gantry member add`.
 */
import { notReadyReason } from '../../../../api/kinds/fleet/member-state.ts';
import { BatchJob, Job, MemberCluster, ServiceAccount, Task } from '../../../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { KeyRing } from '../../../../api/server/encryption/key-ring.ts';
import { serviceAccountUser } from '../../../../api/server/user.ts';
import type { Client, Draft } from '../../../../client/client.ts';
import { type Interception, interceptClient } from '../../../../client/client-interceptor.ts';
import { type ControllerDefinition, controller } from '../../../../client/controller.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import {
  adminUser,
  onClock,
  type TestCluster,
  testCluster,
} from '../../../../cluster/testing/test-cluster.ts';
import { CollectedKinds } from '../../../../controllers/deletion/garbage-collector/collected-kinds.ts';
import { garbageCollectors } from '../../../../controllers/deletion/garbage-collector/garbage-collector.ts';
import { abandonedCopyController } from '../../../../controllers/fleet/jobs/abandoned-copies.ts';
import { jobDispatchController } from '../../../../controllers/fleet/jobs/dispatch.ts';
import { jobPlacementController } from '../../../../controllers/fleet/jobs/placement.ts';
import { MemberPool } from '../../../../controllers/fleet/members/pool.ts';
import { memberClusterController } from '../../../../controllers/fleet/members/reconcile.ts';
import { batchJobController } from '../../../../controllers/workloads/batch-job/reconcile.ts';
import { jobController } from '../../../../controllers/workloads/job/reconcile.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { readAll } from '../../../../lib/read-all.ts';
import { createSimulatedNodes, simulatedTasks } from '../../../../nodeagent/simulated/simulated-nodes.ts';
import { type AddMemberRequest, addMember } from '../../../../operations/fleet/membership.ts';

const controllersUser = { name: 'system:gantry-controllers', groups: ['system:authenticated'] };

export function template({ cpu = '1', seconds = 1, ...more }: Record<string, unknown> = {}): object {
  const main = {
    name: 'main',
    image: 'busybox',
    command: ['sleep', String(seconds)],
    resources: { requests: { cpu } },
  };
  return { spec: { restartPolicy: 'Never', containers: [{ ...main, ...more }] } };
}

export class TestFleet {
  hub: TestCluster;
  readonly members = new Map<string, TestCluster>();
  /** The members that the hub cannot reach. */
  readonly partitioned = new Set<string>();
  /** Wraps the calls of the hub's controllers to a member, or to `hub`. */
  intercept: (target: string) => Interception['call'] = () => undefined;
  readonly #runs = new Map<string, { job: string | undefined; cluster: string }>();
  readonly #hubClients = new Map<string, Client>();
  readonly #stops: (() => Promise<unknown>)[] = [];
  readonly #secretKeys: KeyRing;
  #stopHub = async (): Promise<void> => {};

  private constructor(hub: TestCluster, secretKeys: KeyRing) {
    this.#secretKeys = secretKeys;
    this.hub = hub;
  }

  static async start(members: Record<string, AddMemberRequest['settings']>): Promise<TestFleet> {
    const clock = new VirtualClock();
    const secretKeys = new KeyRing({ clock });
    const fleet = new TestFleet(await testCluster({ clock, secretKeys }), secretKeys);
    for (const [name, settings] of Object.entries(members)) await fleet.#addMember(name, settings);
    fleet.restartHub();
    await fleet.until(async () => !(await fleet.hub.client.list(MemberCluster)).items.some(notReadyReason));
    return fleet;
  }

  /** Like a process that is killed, the old controllers can still have requests in flight. */
  restartHub(): void {
    this.killHub();
    const pool = new MemberPool(({ server }) => this.#link(new URL(server).hostname));
    const ofFleet = [
      memberClusterController,
      jobPlacementController,
      jobDispatchController,
      abandonedCopyController,
    ];
    const runtime = this.#run(
      this.#link('hub'),
      ofFleet.map((create) => create(pool)),
    );
    this.#stopHub = () => runtime.stop({ graceMs: 0 }).then(() => pool.stop());
  }

  backUpHub(): Promise<Buffer> {
    return readAll(this.hub.client.stream('/backup'));
  }

  /** Replaces the hub with a new cluster that is restored from a backup. */
  async restoreHub(body: Buffer): Promise<void> {
    this.killHub();
    const lost = this.hub;
    this.#stops.push(() => lost.stop());
    this.hub = await testCluster({ clock: lost.clock, seed: 100, secretKeys: this.#secretKeys });
    const request = { method: 'POST', url: '/restore', headers: {}, body, user: adminUser };
    await onClock(lost.clock, this.hub.server.handle({ ...request, signal: new AbortController().signal }));
    this.restartHub();
  }

  killHub(): void {
    const stopped = this.#stopHub();
    this.#stopHub = async () => {};
    this.#stops.push(() => stopped);
  }

  submit(name: string, spec: object = {}, namespace = 'default'): Promise<Job> {
    return this.hub.client.create(Job, {
      metadata: { namespace, name },
      spec: { placement: {}, template: template(), ...spec },
    } as Draft<Job>);
  }

  client(cluster: string): Client {
    return (this.members.get(cluster) ?? this.hub).client;
  }

  job(name: string, cluster = 'hub'): Promise<Job | undefined> {
    return this.client(cluster).get(Job, { name }).catch(undefinedIfNotFound);
  }

  /** Waits until the job has this phase, or a problem with this reason. */
  async reaches(name: string, state: string, cluster = 'hub'): Promise<Job> {
    return this.until(async () => {
      const job = await this.job(name, cluster);
      return [job?.status.phase, job?.status.problem?.reason].includes(state) ? job : undefined;
    });
  }

  /** Returns the cluster of every task that was ever created for a job. */
  runsOf(name: string): string[] {
    return [...this.#runs.values()].filter(({ job }) => job === name).map(({ cluster }) => cluster);
  }

  until<T>(condition: () => T | Promise<T>): Promise<NonNullable<T>> {
    return this.hub.until(condition, { stepMs: 200, limitMs: 300_000 });
  }

  async stop(): Promise<void> {
    this.killHub();
    await Promise.all(this.#stops.map((stop) => stop()));
    for (const cluster of [this.hub, ...this.members.values()]) await cluster.stop();
  }

  async #addMember(name: string, settings: AddMemberRequest['settings']): Promise<void> {
    const member = await testCluster({ clock: this.hub.clock, seed: 2 + this.members.size });
    this.members.set(name, member);
    await createSimulatedNodes(member.client, 1);
    await addMember(this.hub.client, {
      name,
      member: member.client,
      address: { server: `https://${name}` },
      settings: { namespaces: ['default'], ...settings },
      tokenSeconds: 3600,
    });
    const { items } = await member.client.list(ServiceAccount, { labelSelector: 'gantry.dev/hub' });
    this.#hubClients.set(name, member.clientAs(serviceAccountUser('kube-system', items[0]!.metadata.name)));
    const scheduler = controller(Task).reconcile(async ({ metadata, spec }) => {
      this.#runs.set(metadata.uid!, { job: spec.job, cluster: name });
      const binds = [{ namespace: metadata.namespace!, name: metadata.name, node: 'sim-1' }];
      const [failure] = spec.nodeName ? [] : await member.client.commit({ mode: 'Incremental', binds });
      return failure && { requeueAfterMs: 1000 };
    });
    const runtime = this.#run(member.clientAs(controllersUser), [scheduler, simulatedTasks]);
    this.#stops.push(() => runtime.stop({ graceMs: 0 }));
  }

  #run(client: Client, more: ControllerDefinition[]): ControllerRuntime {
    const { clock, random } = this.hub;
    const runtime = new ControllerRuntime({ client, clock, random, logger: silentLogger, component: 'test' });
    const collectors = garbageCollectors([BatchJob, Job, Task], new CollectedKinds());
    for (const each of [jobController(), batchJobController(), ...collectors, ...more]) runtime.add(each);
    void runtime.start();
    return runtime;
  }

  #link(target: string): Client {
    const requireReachable = (): void => {
      if (this.partitioned.has(target)) throw new ApiError('ServiceUnavailable', 'no route to host');
    };
    return interceptClient(this.#hubClients.get(target) ?? this.hub.clientAs(controllersUser), {
      call: async (call, proceed) => {
        requireReachable();
        return this.intercept(target)?.(call, proceed) ?? proceed();
      },
      async *stream(_call, open) {
        for await (const event of open()) {
          requireReachable();
          yield event;
        }
      },
    });
  }
}
