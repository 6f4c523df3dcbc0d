/**
 * Runs the alert and cron job controllers against the real API server with a virtual clock. Messages are
 * collected in a list instead of being sent.
 */

import type { Receiver } from '../../../../api/kinds/alerts/receiver.ts';
import { CronJob, Job, Task } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import type { ControllerDefinition } from '../../../../client/controller.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import type { AlertMessage } from '../../../../controllers/monitoring/alerts/delivery/message.ts';
import { alertDeliveryController } from '../../../../controllers/monitoring/alerts/delivery/reconcile.ts';
import {
  cronJobAlertController,
  jobAlertController,
} from '../../../../controllers/monitoring/alerts/reconcile.ts';
import { cronJobController } from '../../../../controllers/workloads/cron-job/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';

const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };
const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };

export const toSlack = { webhook: { url: 'https://chat.example/hooks/secret-part' } };

export class AlertWorld {
  /** The messages that were delivered. */
  readonly messages: AlertMessage[] = [];
  /** Simulates the receiver. Throw from this function to make a delivery fail. */
  receive: (receiver: Receiver, message: AlertMessage) => Promise<void> | void = () => {};
  #runtime: ControllerRuntime | undefined;
  readonly cluster: TestCluster;
  readonly #others: () => ControllerDefinition[];

  private constructor(cluster: TestCluster, others: () => ControllerDefinition[]) {
    this.#others = others;
    this.cluster = cluster;
  }

  /** `others` returns further controllers to run. */
  static async start(others: () => ControllerDefinition[] = () => []): Promise<AlertWorld> {
    const world = new AlertWorld(await testCluster(), others);
    await world.startControllers();
    return world;
  }

  async startControllers(client: Client = this.controllersClient()): Promise<void> {
    const { clock, random } = this.cluster;
    const send = async (receiver: Receiver, message: AlertMessage): Promise<undefined> => {
      await this.receive(receiver, message);
      this.messages.push(message);
    };
    const runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' })
      .add(jobAlertController)
      .add(cronJobAlertController)
      .add(cronJobController)
      .add(alertDeliveryController({ send }));
    for (const other of this.#others()) runtime.add(other);
    this.#runtime = runtime;
    const started = runtime.start();
    await this.cluster.until(() => runtime.hasSynced);
    await started;
  }

  controllersClient(): Client {
    return this.cluster.clientAs(controllers);
  }

  async stopControllers(): Promise<void> {
    await this.#runtime?.stop({ graceMs: 0 });
  }

  async stop(): Promise<void> {
    await this.stopControllers();
    await this.cluster.stop();
  }

  get titles(): string[] {
    return this.messages.map(({ title }) => title);
  }

  async createJob(name: string, spec: object = {}): Promise<void> {
    const { client } = this.cluster;
    await client.create(Job, {
      metadata: { name, namespace: 'default' },
      spec: { notify: [toSlack], template, ...spec } as never,
    });
  }

  async createCronJob(name: string, spec: object = {}): Promise<void> {
    await this.cluster.client.create(CronJob, {
      metadata: { name, namespace: 'default' },
      spec: { schedule: '@hourly', notify: [toSlack], jobTemplate: { spec: { template } }, ...spec } as never,
    });
  }

  job(name: string): Promise<Job> {
    return this.cluster.client.get(Job, { namespace: 'default', name });
  }

  cronJob(name: string): Promise<CronJob> {
    return this.cluster.client.get(CronJob, { namespace: 'default', name });
  }

  /** Sets a condition on the job, as the job controller would. */
  async say(name: string, type: string, status: 'True' | 'False', words: object = {}): Promise<void> {
    const now = timestamp(this.cluster.clock.now());
    const conditions = [{ type, status, lastTransitionTime: now, ...words }];
    const isEnd = status === 'True' && (type === 'Complete' || type === 'Failed');
    const body = { status: { conditions, ...(isEnd ? { completionTime: now } : {}) } };
    await this.cluster.client.patch(
      Job,
      { namespace: 'default', name },
      { type: 'merge', body },
      { subresource: 'status' },
    );
  }

  fail(name: string): Promise<void> {
    return this.say(name, 'Failed', 'True', { reason: 'BackoffLimitExceeded', message: 'too many failures' });
  }

  /** Creates the job's first task with the given status, as the job controller would. */
  async addTask(job: string, status: object): Promise<void> {
    const { uid = '' } = (await this.job(job)).metadata;
    const owner = { apiVersion: 'gantry.dev/v1', kind: 'Job', name: job, uid, controller: true };
    const key = { name: `${job}-0-0`, namespace: 'default' };
    await this.controllersClient().create(Task, {
      metadata: { ...key, ownerReferences: [owner] },
      spec: { ...template.spec, job, index: 0 } as never,
    });
    await this.setTask(job, status);
  }

  async setTask(job: string, status: object): Promise<void> {
    const key = { name: `${job}-0-0`, namespace: 'default' };
    await this.cluster.client.patch(
      Task,
      key,
      { type: 'merge', body: { status } },
      { subresource: 'status' },
    );
  }

  async passes(seconds: number): Promise<void> {
    await this.cluster.clock.advance(seconds * 1000);
  }
}
