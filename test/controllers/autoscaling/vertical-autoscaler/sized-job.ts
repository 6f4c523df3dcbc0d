/**
 * Simulates a job whose tasks report the usage that a test specifies, and runs the vertical autoscaler's
 * logic on it with a simulated clock.
 */

import { sizedSpec } from '../../../../api/kinds/autoscaling/apply-recommendation.ts';
import type { JobResources } from '../../../../api/kinds/autoscaling/job-sizing.ts';
import type { Job, Task } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { formatBytes, type ResourceAmounts, resourceAmounts } from '../../../../api/meta/quantity.ts';
import { ObjectCache } from '../../../../client/object-cache.ts';
import { decideSizes } from '../../../../controllers/autoscaling/vertical-autoscaler/decide.ts';
import { recommend } from '../../../../controllers/autoscaling/vertical-autoscaler/recommend.ts';
import { UsageTracker } from '../../../../controllers/autoscaling/vertical-autoscaler/usage-tracker.ts';

const mebibyte = 1024 ** 2;
const minute = 60_000;

export interface Use {
  /** CPU usage in millicores. */
  cpu: number;
  /** Memory usage in MiB. */
  memory: number;
}

export interface Options {
  resources?: JobResources;
  requests?: Record<string, string>;
  limits?: Record<string, string>;
  tasks?: number;
  largest?: ResourceAmounts;
}

export class SizedJob {
  nowMs = Date.parse('2030-01-07T00:00:00Z');
  job: Job;
  tasks: Task[];
  /** The number of status writes. `resizes` is the number of task resizes. */
  writes = 0;
  resizes = 0;
  readonly #largest: ResourceAmounts;
  readonly #jobs = new ObjectCache<Job>();
  #memory = new UsageTracker();

  constructor({ resources, requests, limits, tasks = 1, largest = {} }: Options) {
    this.#largest = largest;
    const asked = { ...(requests ? { requests } : {}), ...(limits ? { limits } : {}) };
    const spec = { containers: [{ name: 'main', resources: asked }], restartPolicy: 'Always' };
    this.job = {
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { namespace: 'default', name: 'web', uid: 'job' },
      spec: {
        type: 'Service',
        replicas: tasks,
        template: { metadata: {}, spec },
        update: { maxSurge: 0 },
        resources,
      },
      status: {},
    } as unknown as Job;
    this.tasks = Array.from({ length: tasks }, (_, index) => this.#taskOf(index));
  }

  #taskOf(index: number): Task {
    return {
      metadata: { namespace: 'default', name: `web-${index}-0`, uid: `task-${index}` },
      spec: structuredClone(sizedSpec(this.job, this.job.spec.template.spec)),
      status: { phase: 'Running' },
    } as unknown as Task;
  }

  /**
   * Advances the clock with the given usage, then reconciles. With `undefined`, the tasks report no usage.
   */
  pass(use: Use | undefined | ((index: number) => Use | undefined), minutes = 1): this {
    this.nowMs += minutes * minute;
    this.tasks = this.tasks.map((task, index) => {
      const own = typeof use === 'function' ? use(index) : use;
      if (!own) return { ...task, status: { ...task.status, phase: 'Unknown' } };
      const amounts = {
        cpu: `${Math.round(own.cpu)}m`,
        memory: formatBytes(Math.round(own.memory * mebibyte)),
      };
      const quantiles = { p50: amounts, p95: amounts, p99: amounts, peak: amounts };
      const usage = { time: timestamp(this.nowMs), windowSeconds: 60, ...quantiles };
      return { ...task, status: { ...task.status, phase: 'Running', usage } };
    });
    return this.look();
  }

  /** Simulates an OOM kill of a task's container. */
  kill(index = 0): this {
    const finishedAt = timestamp(this.nowMs);
    const ended = { terminated: { exitCode: 137, reason: 'OOMKilled', finishedAt } };
    const containerStatuses = [{ name: 'main', ready: false, restartCount: 1, state: {}, lastState: ended }];
    this.tasks = this.tasks.map((task, at) =>
      at === index ? { ...task, status: { ...task.status, containerStatuses } } : task,
    );
    return this;
  }

  look(): this {
    const { job, tasks, nowMs } = this;
    const evidence = this.#memory.observe('default/web', job, { jobs: this.#jobs, tasks, nowMs });
    const recommendation =
      evidence && recommend(job, evidence, { least: {}, most: this.#largest, scaledBy: [], nowMs });
    if (recommendation && recommendation !== job.status.recommendation) {
      this.writes += 1;
      this.job = { ...job, status: { ...job.status, recommendation } };
    }
    for (const { task, spec } of decideSizes(this.job, this.tasks, nowMs).resizes) {
      this.resizes += 1;
      this.tasks = this.tasks.map((other) => (other === task ? { ...task, spec } : other));
    }
    return this;
  }

  restartController(): this {
    this.#memory = new UsageTracker();
    return this;
  }

  get target(): Use | undefined {
    const [own] = this.job.status.recommendation?.containers ?? [];
    return own && useOf(own.target);
  }

  requestsOf(index = 0): Use {
    return useOf(this.tasks[index]?.spec.containers[0]?.resources.requests);
  }

  limitsOf(index = 0): Use {
    return useOf(this.tasks[index]?.spec.containers[0]?.resources.limits);
  }
}

function useOf(quantities: Record<string, string> | undefined): Use {
  const { cpu = 0, memory = 0 } = resourceAmounts(quantities);
  return { cpu, memory: memory / mebibyte };
}
