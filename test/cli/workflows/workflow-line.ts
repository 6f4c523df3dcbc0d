/** The CLI and the workflow controllers on an in-process API server. Tests finish jobs by hand. */
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { CronWorkflow, Job, Workflow, WorkflowTemplate } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { cronWorkflowAlertController } from '../../../controllers/monitoring/alerts/reconcile.ts';
import { backfillController } from '../../../controllers/workflows/backfill/reconcile.ts';
import { cronWorkflowController } from '../../../controllers/workflows/cron-workflow/reconcile.ts';
import { workflowController } from '../../../controllers/workflows/workflow/reconcile.ts';
import { longestWaitMs } from '../../../controllers/workloads/cron-job/act.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { commandLine } from '../command-line.ts';

export const namespace = 'default';
export const hour = 3_600_000;
export const job = { template: { spec: { containers: [{ name: 'main', command: ['true'] }] } } };
export const controllers = {
  name: 'system:gantry-controllers',
  groups: ['system:gantry', 'system:authenticated'],
};

export type WorkflowLine = Awaited<ReturnType<typeof workflowLine>>;

export async function workflowLine() {
  const line = await commandLine();
  const { cluster } = line;
  const { client, clock, random } = cluster;
  let runtime: ControllerRuntime | undefined;
  const stopControllers = async (): Promise<void> => runtime?.stop({ graceMs: 0 });
  const runningJobs = async (): Promise<string[]> =>
    (await client.list(Job, { namespace })).items
      .filter((one) => !isFinished(one))
      .map((one) => one.metadata.name);
  return {
    ...line,
    runningJobs,
    async stop(): Promise<void> {
      await stopControllers();
      await line.stop();
    },
    /** Starts the controllers, after killing those that run. */
    async startControllers(as: Client = cluster.clientAs(controllers)): Promise<void> {
      await stopControllers();
      runtime = new ControllerRuntime({ logger: silentLogger, client: as, clock, random, component: 'test' })
        .add(workflowController())
        .add(cronWorkflowController)
        .add(cronWorkflowAlertController)
        .add(backfillController);
      const started = runtime.start();
      await cluster.until(() => runtime?.hasSynced);
      await started;
    },
    /** Lets time pass. Only the last ten minutes run timers, and a schedule never sleeps for longer. */
    async wait(ms: number): Promise<void> {
      await clock.advance(1000);
      clock.jump(ms - longestWaitMs - 1000);
      await clock.advance(longestWaitMs);
    },
    createTemplate: (name: string, spec: object) =>
      client.create(WorkflowTemplate, { metadata: { namespace, name }, spec }),
    /** Creates the CronWorkflow `daily`, whose workflows have one step and get their date as `day`. */
    createDaily: (spec: object = {}) =>
      client.create(CronWorkflow, {
        metadata: { namespace, name: 'daily' },
        spec: {
          schedule: '@daily',
          scheduleArguments: { day: 'ScheduledDate' },
          workflowSpec: { parameters: [{ name: 'day' }], steps: [{ name: 'load', job }] },
          ...spec,
        },
      }),
    workflows: async (): Promise<Workflow[]> => (await client.list(Workflow, { namespace })).items,
    /** Waits for a running job whose name matches, and ends it as the job controller would. */
    async finish(pattern: RegExp, type: 'Complete' | 'Failed' = 'Complete'): Promise<void> {
      const find = async () => (await runningJobs()).find((name) => pattern.test(name));
      await cluster.until(find);
      const time = timestamp(clock.now());
      const conditions = [{ type, status: 'True', lastTransitionTime: time, message: 'exit code 3' }];
      const patch = { type: 'merge', body: { status: { conditions, completionTime: time } } } as const;
      await client.patch(Job, { namespace, name: (await find()) ?? '' }, patch, { subresource: 'status' });
    },
  };
}
