/**
 * The controller's in-memory state of one unfinished workflow. It tracks which steps need attention, so that
 * the work for one step does not depend on the number of steps. It does no I/O.
 *
 * Invariant: everything here can be rebuilt from the stored Workflow and the jobs and sub-workflows that it
 * owns, except for changes marked as `mustStore`. Those are written before the controller acts on them.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Workflow } from '../../../api/kinds/resources.ts';
import type { WorkflowDefinition, WorkflowStep } from '../../../api/kinds/workflows/definition.ts';
import { serviceUsers } from '../../../api/kinds/workflows/step-expressions.ts';
import type { Values } from '../../../api/kinds/workflows/values.ts';
import { childNameOf, definitionOf, isOver, stepsOf } from '../../../api/kinds/workflows/workflow-state.ts';
import type { StepStatus, WorkflowStatus } from '../../../api/kinds/workflows/workflow-status.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { type Failure, failureOf, type StepChange, type StepState } from './decide.ts';

export interface RunStep extends StepState {
  readonly isExitHandler: boolean;
  /** The name of the Job or Workflow that runs the current attempt, and its key in the cache. */
  readonly childName: string;
  readonly childKey: string;
  readonly successors: RunStep[];
  status: StepStatus;
  /** The number of predecessors that have not ended and are not ready. */
  awaited: number;
  /** The version of the child that was last examined, if examining it again would change nothing. */
  examined?: object | undefined;
  /** Until this time, the controller assumes that a child is missing from the cache only because it is new. */
  expectedUntilMs?: number;
  /** The outputs of a sub-workflow as JSON, once an expression has needed them. */
  outputs?: string;
}

/** The result of the steps, before the exit handlers run. */
export interface Conclusion {
  failure?: Failure | undefined;
  outputs?: Values;
}

/** Up to this number of steps, every change of the status is written at once. */
const smallRunSteps = 100;
/** A larger run's status is written after a number of changes, or after a delay. Both grow with the step count. */
const batching = { changesPerStep: 0.25, delayMsPerStep: 2, minDelayMs: 1000 };
const maxMessageLength = 500;
const maxMessages = 100;

export class Run {
  /** The Workflow as it was last read or written. */
  workflow: Workflow;
  readonly definition: WorkflowDefinition;
  readonly steps = new Map<string, RunStep>();
  /** Waiting steps whose predecessors have all ended or are ready, and whose conditions are not evaluated yet. */
  readonly due = new Set<RunStep>();
  /** Steps that are to start. Only those in `limited` count against `parallelism`. */
  readonly startable = { limited: new Set<RunStep>(), unlimited: new Set<RunStep>() };
  readonly running = new Set<RunStep>();
  /** The computation that expensive evaluations of expressions have used. The sum is limited by `maxRunCost`. */
  readonly expressionCosts = new Map<string, number>();
  /** For each service step, the steps that need it and have not ended. */
  readonly #serviceUsers: Map<string, Set<string>>;
  /** For each step, the services that it needs. */
  readonly #services = new Map<string, string[]>();
  #conclusion: Conclusion | undefined;
  #open = { steps: 0, exitHandlers: 0 };
  #runningLimited = 0;
  #changes = 0;
  #firstChangeMs = Number.POSITIVE_INFINITY;
  #mustStore = false;

  constructor(workflow: Workflow) {
    this.workflow = workflow;
    this.definition = definitionOf(workflow);
    this.#serviceUsers = serviceUsers(this.definition);
    for (const [service, users] of this.#serviceUsers)
      for (const user of users)
        if (!this.#services.get(user)?.push(service)) this.#services.set(user, [service]);
    const stored = new Map(workflow.status.steps?.map((status) => [status.name, status]));
    for (const [index, step] of stepsOf(this.definition).entries()) {
      const status = stored.get(step.name) ?? { name: step.name, phase: 'Waiting' };
      this.#add(step, status, index >= this.definition.steps.length);
    }
  }

  #add(step: WorkflowStep, status: StepStatus, isExitHandler: boolean): void {
    const childName = childNameOf(this.workflow, step, status.attempt);
    // Make the step wait for each service step that it needs, even indirectly. A retry restarts a service, but not
    // the completed steps that lie between the service and this step.
    const services = this.#services.get(step.name) ?? [];
    const predecessors = this.predecessorsOf({ after: [...new Set([...(step.after ?? []), ...services])] });
    const added: RunStep = {
      step,
      status,
      isExitHandler,
      isService: this.#serviceUsers.has(step.name),
      childName,
      childKey: `${this.workflow.metadata.namespace}/${childName}`,
      successors: [],
      awaited: predecessors.filter((other) => !isSettled(other.status)).length,
    };
    for (const other of predecessors) other.successors.push(added);
    this.steps.set(step.name, added);
    this.#count(added, 1);
    this.#noteIfDue(added);
  }

  predecessorsOf({ after = [] }: Pick<WorkflowStep, 'after'>): RunStep[] {
    return after.flatMap((name) => this.steps.get(name) ?? []);
  }

  isStopping({ isExitHandler }: RunStep): boolean {
    return this.workflow.status.stop !== undefined && !isExitHandler;
  }

  isNeeded({ step }: RunStep): boolean {
    return (this.#serviceUsers.get(step.name)?.size ?? 0) > 0;
  }

  get hasRoom(): boolean {
    return this.#runningLimited < (this.definition.parallelism ?? Number.POSITIVE_INFINITY);
  }

  /** Whether all steps other than the exit handlers have ended. */
  get areStepsOver(): boolean {
    return this.#open.steps === 0;
  }

  get conclusion(): Conclusion | undefined {
    return this.#conclusion;
  }

  /** Records the result of the steps, which lets the exit handlers start. */
  conclude(conclusion: Conclusion): void {
    this.#conclusion = conclusion;
    for (const step of this.steps.values()) this.#noteIfDue(step);
  }

  get isFinished(): boolean {
    return this.#conclusion !== undefined && this.#open.exitHandlers === 0;
  }

  /** The time at which the run must stop, which may be infinity. */
  get deadlineMs(): number {
    const { startTime, stop } = this.workflow.status;
    const { activeDeadlineSeconds: seconds } = this.definition;
    if (stop || this.areStepsOver || startTime === undefined || seconds === undefined)
      return Number.POSITIVE_INFINITY;
    return Date.parse(startTime) + seconds * 1000;
  }

  markStartable(step: RunStep): void {
    this.due.delete(step);
    this.startable[isLimited(step) ? 'limited' : 'unlimited'].add(step);
  }

  /** Changes the status of a step. The previous reason and message are dropped. */
  change(
    step: RunStep,
    change: StepChange,
    { nowMs, mustStore = false }: { nowMs: number; mustStore?: boolean },
  ): void {
    const { reason: _reason, message: _message, ...kept } = step.status;
    const status: StepStatus = { ...kept, ...change };
    if (status.message) status.message = status.message.slice(0, maxMessageLength);
    if (status.phase === 'Running') status.startTime ??= timestamp(nowMs);
    if (status.phase === 'Complete' || status.phase === 'Failed') status.completionTime ??= timestamp(nowMs);
    if (isDeepStrictEqual(status, step.status)) return;
    const settles = !isSettled(step.status) && isSettled(status);
    this.#count(step, -1);
    step.status = status;
    this.#count(step, 1);
    if (status.phase !== 'Waiting')
      for (const set of [this.due, ...Object.values(this.startable)]) set.delete(step);
    if (status.phase !== 'Running') this.running.delete(step);
    for (const successor of settles ? step.successors : []) {
      successor.awaited--;
      this.#noteIfDue(successor);
    }
    this.#changes++;
    this.#firstChangeMs = Math.min(this.#firstChangeMs, nowMs);
    this.#mustStore ||= mustStore;
  }

  #count(step: RunStep, amount: 1 | -1): void {
    const { status, isExitHandler } = step;
    const { name } = step.step;
    if (!isOver(status)) this.#open[isExitHandler ? 'exitHandlers' : 'steps'] += amount;
    else for (const service of this.#services.get(name) ?? []) this.#serviceUsers.get(service)?.delete(name);
    if (status.phase !== 'Running') return;
    if (amount === 1) this.running.add(step);
    if (isLimited(step)) this.#runningLimited += amount;
  }

  #noteIfDue(step: RunStep): void {
    const mayRun = !step.isExitHandler || this.#conclusion !== undefined;
    if (mayRun && step.awaited === 0 && step.status.phase === 'Waiting') this.due.add(step);
  }

  get mustStore(): boolean {
    return this.#mustStore;
  }

  /**
   * The time at which the status should be written, which may be infinity. A write costs time in proportion to
   * the number of steps, so a large run is written less often.
   */
  get storeAtMs(): number {
    const { size } = this.steps;
    const isBatchFull = this.#changes >= (size <= smallRunSteps ? 1 : size * batching.changesPerStep);
    if (this.#mustStore || isBatchFull || this.#phase !== this.workflow.status.phase) return 0;
    return this.#firstChangeMs + Math.max(batching.minDelayMs, size * batching.delayMsPerStep);
  }

  noteStored(workflow: Workflow): void {
    this.workflow = workflow;
    this.#changes = 0;
    this.#firstChangeMs = Number.POSITIVE_INFINITY;
    this.#mustStore = false;
  }

  get #phase(): NonNullable<WorkflowStatus['phase']> {
    const { spec, status } = this.workflow;
    if (this.isFinished) return this.#failure ? 'Failed' : 'Complete';
    if (status.stop) return 'Stopping';
    return spec.suspend ? 'Suspended' : 'Running';
  }

  get #failure(): Failure | undefined {
    return failureOf([...this.steps.values()], this.workflow.status.stop) ?? this.#conclusion?.failure;
  }

  status(nowMs: number): WorkflowStatus {
    const phase = this.#phase;
    const status: WorkflowStatus = { ...this.workflow.status, phase, steps: this.#stepStatuses() };
    if (phase !== 'Suspended') status.startTime ??= timestamp(nowMs);
    if (!this.isFinished) return status;
    const { reason, message } = this.#failure ?? { reason: 'StepsEnded', message: 'All steps are complete.' };
    const outputs = phase === 'Complete' && this.#conclusion?.outputs;
    return {
      ...status,
      ...(outputs ? { outputs } : {}),
      completionTime: timestamp(nowMs),
      conditions: withCondition(
        status.conditions ?? [],
        { type: phase, status: 'True', reason, message },
        nowMs,
      ),
    };
  }

  /** Keeps only the first messages, so that the status fits into the object even if every step fails. */
  #stepStatuses(): StepStatus[] {
    let messages = 0;
    return [...this.steps.values()].map(({ status }) => {
      if (status.message === undefined || ++messages <= maxMessages) return status;
      const { message: _message, ...rest } = status;
      return rest;
    });
  }
}

function isSettled(status: StepStatus): boolean {
  return isOver(status) || status.ready === true;
}

function isLimited({ isService, step }: RunStep): boolean {
  return !isService && !step.approval;
}
