/** An API server with the workflow controller. The test plays the job controller, and ends the jobs. */
import { jobNameLabel, workflowStepLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import { EndpointSlice, Job, Task, Workflow, WorkflowTemplate } from '../../../../api/kinds/resources.ts';
import { actionPath, type WorkflowAction } from '../../../../api/kinds/workflows/workflow-state.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import type { Evaluator } from '../../../../controllers/workflows/workflow/expressions/evaluation-process.ts';
import { workflowController } from '../../../../controllers/workflows/workflow/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';

export const namespace = 'default';
const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };

export const jobOf = (container: object = {}, spec: object = {}) => ({
  ...spec,
  template: { spec: { containers: [{ name: 'main', command: ['true'], ...container }] } },
});
export const job = jobOf();
export const service = jobOf({}, { type: 'Service' });

export class WorkflowCluster {
  readonly cluster: TestCluster;
  readonly client: Client;
  /** The client of the current controller. */
  faulty!: FaultyClient;
  #runtime: ControllerRuntime | undefined;
  readonly #evaluate: Evaluator | undefined;

  private constructor(cluster: TestCluster, evaluate: Evaluator | undefined) {
    this.#evaluate = evaluate;
    this.cluster = cluster;
    this.client = cluster.client;
  }

  static async start(evaluate?: Evaluator): Promise<WorkflowCluster> {
    const started = new WorkflowCluster(await testCluster(), evaluate);
    await started.restartController();
    return started;
  }

  async restartController(): Promise<void> {
    await this.#stopController();
    const { clock, random } = this.cluster;
    this.faulty = new FaultyClient(this.cluster.clientAs(controllers));
    const options = { logger: silentLogger, client: this.faulty.client, clock, random, component: 'test' };
    const runtime = new ControllerRuntime(options).add(workflowController(this.#evaluate));
    this.#runtime = runtime;
    const started = runtime.start();
    await this.cluster.until(() => runtime.hasSynced);
    await started;
  }

  async #stopController(): Promise<void> {
    this.faulty?.releaseStreams();
    await this.#runtime?.stop({ graceMs: 0 });
  }

  async stop(): Promise<void> {
    await this.#stopController();
    await this.cluster.stop();
  }

  settle(): Promise<void> {
    return this.cluster.settle([this.#runtime!]);
  }

  async advance(ms: number): Promise<void> {
    await this.cluster.clock.advance(ms);
    await this.settle();
  }

  async create(spec: object, name = 'wf'): Promise<void> {
    await this.client.create(Workflow, { metadata: { namespace, name }, spec: spec as never });
    await this.settle();
  }

  async addTemplate(name: string, spec: object): Promise<void> {
    await this.client.create(WorkflowTemplate, { metadata: { namespace, name }, spec: spec as never });
  }

  async act(action: WorkflowAction, body: object = {}, client = this.client): Promise<void> {
    await client.raw(actionPath({ namespace, name: 'wf' }, action), { method: 'POST', body });
    await this.settle();
  }

  async status(): Promise<Workflow['status']> {
    return (await this.client.get(Workflow, { namespace, name: 'wf' })).status;
  }

  /** Returns a line such as `Running: a Complete, b Skipped/Stopped`. */
  async summary(): Promise<string> {
    const { phase, steps = [] } = await this.status();
    const texts = steps.map((step) => `${step.name} ${step.phase}${step.reason ? `/${step.reason}` : ''}`);
    return `${phase}: ${texts.join(', ')}`;
  }

  /** Returns the jobs of all attempts of the steps with this name, or of all steps. */
  async jobs(step?: string): Promise<Job[]> {
    const labelSelector = step === undefined ? undefined : `${workflowStepLabel}=${step}`;
    return (await this.client.list(Job, { namespace, labelSelector })).items;
  }

  /** Returns the one job of a step that has neither ended nor been seen as suspended. */
  async activeJob(step: string): Promise<Job> {
    const [active, ...others] = (await this.jobs(step)).filter(isActive);
    if (!active || others.length > 0) throw new Error(`step ${step} does not have exactly one active job`);
    return active;
  }

  async variables(step: string): Promise<Record<string, string | undefined>> {
    const { env = [] } = (await this.activeJob(step)).spec.template.spec.containers[0]!;
    return Object.fromEntries(env.map(({ name, value }) => [name, value]));
  }

  async setStatus({ metadata }: Job, status: object): Promise<void> {
    const body = { status: { observedGeneration: metadata.generation, ...status } };
    await this.client.patch(Job, metadata, { type: 'merge', body }, { subresource: 'status' });
  }

  async report(step: string, status: object): Promise<void> {
    await this.setStatus(await this.activeJob(step), status);
    await this.settle();
  }

  /** Gives a service's job a task that has an address, as on a real node. */
  async addTask(service: Job): Promise<void> {
    const metadata = {
      namespace,
      name: `${service.metadata.name}-0`,
      ownerReferences: [ownerReference(service)],
    };
    const task = await this.client.create(Task, { metadata, spec: service.spec.template.spec });
    await this.client.updateStatus(Task, {
      ...task,
      status: { ...task.status, hostIP: '10.0.0.1' },
    });
    await this.settle();
  }

  /** Plays the endpoints controller: gives a service's job a DNS name with one ready address. */
  async publish(service: Job): Promise<void> {
    const { name } = service.metadata;
    const metadata = {
      namespace,
      name,
      labels: { [jobNameLabel]: name },
      ownerReferences: [ownerReference(service)],
    };
    const endpoints = [{ addresses: ['10.0.0.1'], hostname: '0', conditions: { ready: true } }];
    await this.client.create(EndpointSlice, { metadata, addressType: 'IPv4', endpoints, ports: [] });
  }

  async complete(...steps: string[]): Promise<void> {
    for (const step of steps) await this.report(step, ended('Complete'));
  }

  fail(step: string): Promise<void> {
    return this.report(step, ended('Failed'));
  }

  /** Reports that the tasks of suspended jobs have terminated. Returns the steps of those jobs. */
  async terminateSuspended(): Promise<string[]> {
    const jobs = (await this.jobs()).filter((one) => one.spec.suspend && isActive(one));
    for (const one of jobs) await this.setStatus(one, terminated);
    await this.settle();
    return jobs.map(stepOf);
  }
}

export const terminated = { phase: 'Suspended', replicas: 0 };

export function ended(type: 'Complete' | 'Failed'): object {
  return { phase: type, conditions: [{ type, status: 'True', reason: 'Exit', message: `it is ${type}` }] };
}

export function isActive({ status }: Job): boolean {
  return !['Complete', 'Failed', 'Suspended'].includes(status.phase ?? '');
}

export function stepOf({ metadata }: Job): string {
  return metadata.labels?.[workflowStepLabel] ?? '';
}
