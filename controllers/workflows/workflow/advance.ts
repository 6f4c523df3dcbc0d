/** One reconcile pass over a workflow run: checks running steps, skips or starts due steps, and records the result. */
import { EndpointSlice, type Job, Task, type Workflow } from '../../../api/kinds/resources.ts';
import { approvalDeadlineMs } from '../../../api/kinds/workflows/actions.ts';
import { storageProblem } from '../../../api/kinds/workflows/values.ts';
import { isWorkflowFinished, jobSpecOf } from '../../../api/kinds/workflows/workflow-state.ts';
import { messageOf } from '../../../lib/errors.ts';
import { TimeSlice } from '../../../lib/in-turns.ts';
import {
  awaitsRetry,
  type Child,
  childMetadata,
  childResource,
  createChild,
  isChildOf,
  readChild,
  startSubWorkflow,
  stopSubWorkflow,
  suspendJob,
} from './children.ts';
import {
  decideApproval,
  decideBatchJob,
  decideServiceJob,
  decideSubWorkflow,
  failureOf,
  isServicePublished,
  type StepChange,
  skipReason,
  stopped,
} from './decide.ts';
import { evaluateGroup, evaluateNamed } from './expressions/evaluate.ts';
import { EvaluatorBusy } from './expressions/shared-evaluator.ts';
import type { Conclusion, Run, RunStep } from './run.ts';
import type { Context, StepContext } from './step-context.ts';
import { finishJob, prepareJob } from './step-data.ts';
import { StepError } from './step-error.ts';
import { writeStatus } from './write-status.ts';

/** These limits keep a pass short, so that the status is written and a stop is noticed. */
const maxStartsPerPass = 200;
const maxErrorsPerPass = 10;
const maxPassMs = 1000;
/** How long a step waits before it retries, if the evaluator of expensive expressions is busy. */
const busyRetryMs = 250;
/** How long a created job or sub-workflow may be missing from the cache before the controller asks the API server. */
const cacheDelayMs = 5000;
const maxOutputBytes = 64 * 1024;

/** A failed write of the status. The stored status is then unknown, so the run must be loaded again. */
class StoreError extends Error {}

export class Pass {
  /** The errors that blocked individual steps in this pass. The other steps continued. */
  readonly errors: unknown[] = [];
  /** The time at which the run needs another pass even if nothing changes, which may be infinity. */
  wakeMs = Number.POSITIVE_INFINITY;
  readonly #run: Run;
  readonly #context: Context;
  readonly #heldUp = new Set<RunStep>();
  readonly #slice = new TimeSlice();
  #endMs = Number.POSITIVE_INFINITY;
  #starts = 0;
  #hasProgressed = false;

  constructor(run: Run, context: Context) {
    this.#run = run;
    this.#context = context;
  }

  /**
   * Updates the steps from their existing jobs and sub-workflows, which can be ahead of the stored status if
   * the controller stopped before it wrote that status.
   */
  async adopt(children: ReadonlyMap<RunStep, Child>): Promise<void> {
    for (const [step, child] of children) {
      if (step.status.phase === 'Waiting' && !awaitsRetry(step, child)) this.#noteStarted(step, child);
      step.expectedUntilMs = this.#context.clock.now() + cacheDelayMs;
    }
    for (const [step, child] of children)
      if (step.status.phase === 'Running') await this.#attempt(step, () => this.#examine(step, child));
  }

  /** Makes all progress that is possible now. Throws if the status cannot be written. */
  async advance(): Promise<void> {
    const run = this.#run;
    do {
      this.#hasProgressed = false;
      for (const step of run.running)
        if (!this.#isUnchanged(step)) await this.#attempt(step, () => this.#watch(step));
      this.#endMs = Math.min(this.#endMs, this.#context.clock.monotonicMs() + maxPassMs);
      for (const step of run.due) {
        await this.#attempt(step, () => this.#admit(step));
        if (this.#isOutOfTime()) break;
      }
      await this.#startSteps();
      if (run.areStepsOver && !run.conclusion) await this.#conclude();
    } while (this.#hasProgressed && !this.#isOutOfTime());
  }

  /** Returns whether this pass has used up its time. If so, schedules another pass. */
  #isOutOfTime(): boolean {
    const isLate = this.#context.clock.monotonicMs() > this.#endMs;
    // A namespace evaluates one expensive expression at a time, so pause to give its other workflows a turn.
    const pauseMs = this.#run.expressionCosts.size > 0 ? busyRetryMs : 0;
    if (isLate) this.#wakeAt(this.#context.clock.now() + pauseMs);
    return isLate;
  }

  async store(): Promise<void> {
    const { client, clock } = this.#context;
    const run = this.#run;
    run.noteStored(await writeStatus(client, run.workflow, run.status(clock.now())));
  }

  /**
   * Writes the status if it has changes that the controller could not derive again after a crash. Call this before
   * acting on such a change.
   */
  async #storeDecisions(): Promise<void> {
    if (!this.#run.mustStore) return;
    await this.store().catch((cause) => {
      throw new StoreError('cannot write the status', { cause });
    });
  }

  async #attempt(step: RunStep, work: () => Promise<void>): Promise<void> {
    if (this.#heldUp.has(step) || this.errors.length >= maxErrorsPerPass) return;
    if (this.#slice.isOver) await this.#slice.next();
    try {
      await work();
    } catch (error) {
      if (error instanceof StoreError) throw error.cause;
      if (error instanceof EvaluatorBusy) {
        this.#heldUp.add(step);
        return this.#wakeAt(this.#context.clock.now() + busyRetryMs);
      }
      const message = messageOf(error);
      if (error instanceof StepError)
        return this.#change(step, { phase: 'Failed', reason: error.reason, message }, true);
      const reason = step.status.phase === 'Waiting' ? 'FailedCreate' : 'FailedSync';
      this.#context.events.record(this.#run.workflow, { type: 'Warning', reason, message });
      this.#change(step, { message });
      this.#heldUp.add(step);
      this.errors.push(error);
      // Let the other steps go first in the next pass.
      for (const set of Object.values(this.#run.startable)) if (set.delete(step)) set.add(step);
    }
  }

  #change(step: RunStep, change: StepChange, mustStore = false): void {
    const { clock, events } = this.#context;
    this.#run.change(step, change, { nowMs: clock.now(), mustStore });
    // Starting a job is not progress that repeats the loop in `advance`, because the job cannot have finished yet.
    this.#hasProgressed ||= change.ready === true || (change.phase ?? 'Running') !== 'Running';
    if (change.phase !== 'Failed') return;
    const message = `step ${step.step.name} failed: ${step.status.message ?? ''}`;
    events.record(this.#run.workflow, { type: 'Warning', reason: 'StepFailed', message });
  }

  #wakeAt(timeMs: number): void {
    this.wakeMs = Math.min(this.wakeMs, timeMs);
  }

  #cachedChild(step: RunStep): Child | undefined {
    return this.#context.cache(childResource(step)).get(step.childKey);
  }

  #isUnchanged(step: RunStep): boolean {
    return step.examined !== undefined && step.examined === this.#cachedChild(step);
  }

  async #watch(step: RunStep): Promise<void> {
    const run = this.#run;
    const nowMs = this.#context.clock.now();
    if (step.step.approval) return this.#watchApproval(step);
    const cached = this.#cachedChild(step);
    if (cached && isChildOf(run, cached)) {
      step.expectedUntilMs = 0;
      await this.#examine(step, cached);
      // Examine a service step in every pass, because whether it is still needed depends on other steps.
      step.examined = step.isService ? undefined : cached;
      return;
    }
    if (nowMs < (step.expectedUntilMs ?? 0)) return this.#wakeAt(step.expectedUntilMs!);
    const child = await readChild(run, step, this.#context.client);
    if (child) {
      step.expectedUntilMs = nowMs + cacheDelayMs;
      this.#wakeAt(step.expectedUntilMs);
      await this.#examine(step, child);
    } else if (step.isService && !run.isNeeded(step)) this.#change(step, { phase: 'Complete' }, true);
    else if (run.isStopping(step)) this.#change(step, stopped, true);
    else if (!run.workflow.spec.suspend) await this.#start(step);
  }

  #watchApproval(step: RunStep): void {
    const nowMs = this.#context.clock.now();
    const change = decideApproval(step, { isStopping: this.#run.isStopping(step), nowMs });
    if (!change) this.#wakeAt(approvalDeadlineMs(step.step, step.status));
    else this.#change(step, change, true);
    if (change?.reason !== 'Approved') return;
    const message = `step ${step.step.name} was ${change.message}`;
    this.#context.events.record(this.#run.workflow, { type: 'Normal', reason: 'StepApproved', message });
  }

  async #examine(step: RunStep, child: Child): Promise<void> {
    const run = this.#run;
    const isStopping = run.isStopping(step);
    if (step.step.workflow) {
      const workflow = child as Workflow;
      const change = decideSubWorkflow(workflow, step, isStopping);
      if (change) this.#change(step, change);
      else if (isStopping && !workflow.status.stop && !isWorkflowFinished(workflow))
        await stopSubWorkflow(run, workflow, this.#context);
      return;
    }
    const job = child as Job;
    const decision = step.isService
      ? decideServiceJob(job, {
          isStopping,
          isReady: step.status.ready === true,
          isNeeded: run.isNeeded(step),
          isPublished: () =>
            isServicePublished(
              job,
              this.#context.cache(Task).ownedBy(job),
              this.#context.cache(EndpointSlice).ownedBy(job),
            ),
        })
      : decideBatchJob(job, isStopping);
    if (!decision) return;
    if ('suspend' in decision) {
      await this.#storeDecisions();
      await suspendJob(job, decision.suspend.failure, this.#context.client);
    } else if (step.isService) this.#change(step, decision.change, decision.change.ready);
    else {
      const results = await finishJob(job, this.#stepContext(step));
      if (results) this.#change(step, { ...decision.change, ...results });
    }
  }

  /** Decides whether a step that is due runs or is skipped. */
  async #admit(step: RunStep): Promise<void> {
    const run = this.#run;
    const isStopping = run.isStopping(step);
    const skipped = skipReason(step.step, run.predecessorsOf(step.step));
    const reason = skipped ?? ((await this.#isWanted(step)) ? undefined : 'ConditionNotMet');
    if (isStopping && reason !== 'ConditionNotMet')
      this.#change(step, { phase: 'Skipped', reason: 'Stopped' });
    else if (reason) this.#change(step, { phase: 'Skipped', reason });
    else run.markStartable(step);
  }

  async #isWanted({ step }: RunStep): Promise<boolean> {
    if (step.if === undefined) return true;
    const group = { key: `${step.name}.if`, expressions: [{ field: 'if', source: step.if }] };
    const [row = '[]'] = await evaluateGroup(this.#run, group, this.#context);
    const [value] = JSON.parse(row);
    if (typeof value === 'boolean') return value;
    throw new StepError('InvalidExpression', `if: must be true or false, but is ${JSON.stringify(value)}`);
  }

  async #startSteps(): Promise<void> {
    const run = this.#run;
    const { limited, unlimited } = run.startable;
    if (run.workflow.spec.suspend && !run.workflow.status.stop) return;
    for (const steps of [unlimited, limited])
      for (const step of steps) {
        if ((steps === limited && !run.hasRoom) || this.errors.length >= maxErrorsPerPass) break;
        if (this.#heldUp.has(step)) continue;
        if (this.#starts++ >= maxStartsPerPass) return this.#wakeAt(0);
        await this.#attempt(step, () => this.#start(step));
        if (this.#isOutOfTime()) return;
      }
  }

  async #start(step: RunStep): Promise<void> {
    const [run, context] = [this.#run, this.#context];
    const { approval, workflow: call } = step.step;
    if (approval) {
      const message = approval.message ?? 'waits for approval';
      this.#change(step, { phase: 'Running', reason: 'WaitingForApproval', message }, true);
      const event = `step ${step.step.name} waits for approval`;
      context.events.record(run.workflow, { type: 'Normal', reason: 'WaitingForApproval', message: event });
      return this.#watchApproval(step);
    }
    const key = `${step.step.name}.start`;
    if (call) {
      const path = 'workflow.arguments';
      const values = await evaluateNamed(run, { key, path, sources: call.arguments ?? {} }, context);
      const problem = storageProblem(values, path);
      if (problem) throw new StepError('InvalidExpression', problem);
      await this.#storeDecisions();
      return this.#noteStarted(step, await startSubWorkflow(run, { step, values }, context));
    }
    const draft = { metadata: childMetadata(run, step), spec: jobSpecOf(run.definition, step.step)! };
    const prepared = await prepareJob(draft, {
      ...this.#stepContext(step),
      evaluate: (group) => evaluateGroup(run, { key, ...group }, context),
    });
    if (!prepared.job) return this.#change(step, { phase: 'Complete', ...prepared.status }, true);
    if (prepared.status) this.#change(step, prepared.status, true);
    await this.#storeDecisions();
    this.#noteStarted(step, await createChild(run, { step, draft: prepared.job }, context));
  }

  #stepContext({ step, status }: RunStep): StepContext {
    const { workflow, definition, steps } = this.#run;
    return { ...this.#context, workflow, definition, step, status, stepNamed: (name) => steps.get(name) };
  }

  #noteStarted(step: RunStep, child: Child): void {
    const { creationTimestamp } = child.metadata;
    const retries = step.step.workflow ? ((child as Workflow).status.retries ?? 0) : undefined;
    this.#change(step, {
      phase: 'Running',
      ...(creationTimestamp && !retries ? { startTime: creationTimestamp } : {}),
      ...(retries === undefined ? {} : { workflowRetries: retries }),
    });
    step.expectedUntilMs = this.#context.clock.now() + cacheDelayMs;
    this.#wakeAt(step.expectedUntilMs);
  }

  async #conclude(): Promise<void> {
    try {
      this.#run.conclude(await this.#conclusion());
      this.#hasProgressed = true;
    } catch (error) {
      if (!(error instanceof EvaluatorBusy)) throw error;
      this.#wakeAt(this.#context.clock.now() + busyRetryMs);
    }
  }

  async #conclusion(): Promise<Conclusion> {
    const run = this.#run;
    const steps = [...run.steps.values()].filter(({ isExitHandler }) => !isExitHandler);
    const failure = failureOf(steps, run.workflow.status.stop);
    const { outputs: sources = {} } = run.definition;
    if (failure || Object.keys(sources).length === 0) return { failure };
    try {
      const outputs = await evaluateNamed(run, { key: 'outputs', path: 'outputs', sources }, this.#context);
      const bytes = Buffer.byteLength(JSON.stringify(outputs));
      if (bytes > maxOutputBytes)
        throw new StepError(
          'OutputsTooLarge',
          `the outputs have ${bytes} bytes, but the limit is ${maxOutputBytes}`,
        );
      const problem = storageProblem(outputs, 'outputs');
      if (problem) throw new StepError('InvalidExpression', problem);
      return { outputs };
    } catch (error) {
      if (!(error instanceof StepError)) throw error;
      return { failure: { reason: error.reason, message: error.message } };
    }
  }
}
