/**
 * The deployer of one application, which runs in a task with the application's service account (design 0118). One loop
 * checks the repository, one releases, one keeps the previews, and one posts commit statuses, so that none delays another.
 * After a quiet time it records what it saw in `status.idle`, which lets the controllers stop its task.
 */
import {
  previewCommitAnnotation,
  requestAnnotation,
} from '../../../api/kinds/applications/application-names.ts';
import type { ApplicationStatus } from '../../../api/kinds/applications/application-shapes.ts';
import {
  conditionTypes,
  currentRelease,
  pendingRequest,
} from '../../../api/kinds/applications/application-state.ts';
import { reachableCondition } from '../../../api/kinds/applications/deployer-heartbeat.ts';
import {
  applicationDigest,
  minSleepIntervalMs,
  objectsDigest,
  refsDigest,
} from '../../../api/kinds/applications/idle-digests.ts';
import { Application } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { isConditionTrue, withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';
import { durationMs } from '../../../lib/duration.ts';
import { messageOf } from '../../../lib/errors.ts';
import { sameJson } from '../../../lib/json.ts';
import type { Logger } from '../../../lib/logger.ts';
import { exponentialDelayMs, Loop } from '../../../lib/loop.ts';
import { Discovery } from '../../objects/discovery.ts';
import { waitForObject } from '../../objects/object-wait.ts';
import { type AppAccess, changeStatus, readApplication } from '../app-access.ts';
import { restoreObjects } from '../apply-release.ts';
import { findDrift } from '../drift.ts';
import { finishPruning } from '../plan/finish-pruning.ts';
import { isRefusal, planRollback } from '../plan/rollback-plan.ts';
import { beginRelease, desiredOfRelease, rejectRelease } from '../release-records.ts';
import { withRedactedErrors } from '../render/stored-redaction.ts';
import { originOfRollback, rollbackTarget } from '../roll-back.ts';
import { CommitStatusReporter } from './commit-status.ts';
import { attemptOf, decideStep, type Head, isRejected, type Step } from './decide.ts';
import { deployCommit } from './deploy-commit.ts';
import { arePreviewsServed, readWatchedObjects } from './idle.ts';
import type { Workshop } from './plan-commit.ts';
import { syncPreviews } from './previews.ts';
import { ProgressWriter } from './progress-writer.ts';
import { runDeletion } from './run-deletion.ts';
import { continueRelease } from './run-release.ts';
import { ensureWebhookSecret } from './webhook.ts';

export interface DeployerOptions extends Workshop {
  client: Client;
  namespace: string;
  name: string;
  clock: Clock;
  logger: Logger;
}

const idleMs = 60_000;
/** How long a deployer must have had nothing to do before it may sleep. */
export const quietMs = 20_000;
const busyPauseMs = 3000;
const changingPreviewMs = 1000;
const retryBackoff = { baseMs: 60_000, maxMs: 3_600_000 };
/** How long a deployer sleeps while an old object waits to be pruned because it is still in use. */
const pruningPauseMs = 600_000;
const maxDriftEntries = 50;

export class Deployer {
  /** The secret of the webhook, as of the last check of the repository. */
  webhookSecret: string | undefined;
  readonly #options: DeployerOptions;
  readonly #loops: Record<'watch' | 'source' | 'releases' | 'previews' | 'statuses', Loop>;
  #head: Head | undefined;
  /** The commits of the other branches, from the same check as `#head`. */
  #branches: ReadonlyMap<string, string> = new Map();
  /** Aborting this ends the wait for a release, which then continues unless a newer one takes its place. */
  #waiting = new AbortController();
  /** Aborting this ends the build of a commit, so that a rollback need not wait for it. */
  #building = new AbortController();
  /** When to try a rejected commit again, on the monotonic clock. */
  #retryAtMs = 0;
  /** When the deployer last had work, on the monotonic clock. */
  #busyAtMs: number;
  /** The steps that are under way. The step that lets the deployer sleep runs them too. */
  readonly #running = new Set<'previews' | 'statuses'>();
  readonly #statuses = new CommitStatusReporter();
  #discovery: Discovery;

  constructor(options: DeployerOptions) {
    const { client, clock, logger } = options;
    const common = { clock, logger, intervalMs: idleMs };
    this.#options = options;
    this.#busyAtMs = clock.monotonicMs();
    this.#discovery = new Discovery(client, clock);
    this.#loops = {
      watch: new Loop({ ...common, name: 'application-watch', step: (signal) => this.#watch(signal) }),
      source: new Loop({ ...common, name: 'application-source', step: (signal) => this.checkSource(signal) }),
      releases: new Loop({ ...common, name: 'application-releases', step: (signal) => this.advance(signal) }),
      previews: new Loop({
        ...common,
        name: 'application-previews',
        step: (signal) => this.keepPreviews(signal).finally(() => this.#loops.statuses.wake()),
      }),
      statuses: new Loop({
        ...common,
        name: 'application-statuses',
        step: (signal) => this.reportStatuses(signal),
      }),
    };
  }

  start(): this {
    for (const loop of Object.values(this.#loops)) loop.start();
    return this;
  }

  async stop(): Promise<void> {
    await Promise.all(Object.values(this.#loops).map((loop) => loop.stop()));
  }

  /** Checks the repository now. */
  wake(): void {
    this.#loops.source.wake();
  }

  /** Resolves once the deployer cannot be stopped before it has checked the repository. */
  async acceptPush(): Promise<void> {
    this.wake();
    // The check does not depend on this write, and a failure means that no controller can stop the task either.
    await this.#stayAwake(this.#access(AbortSignal.timeout(5000))).catch(() => {});
    this.#loops.releases.wake();
  }

  async readWebhookSecret(): Promise<void> {
    const { client, namespace, name } = this.#options;
    this.webhookSecret = await ensureWebhookSecret(
      client,
      await client.get(Application, { namespace, name }),
    );
  }

  /** Looks for a new commit. Like the other steps, returns the time until its next turn. */
  async checkSource(signal: AbortSignal): Promise<number | undefined> {
    const access = this.#access(signal);
    const application = await this.#read(access);
    const source = application?.spec.source;
    if (!application || !source) return undefined;
    const { generation } = application.metadata;
    const pending = pendingRequest(application);
    const request = pending?.type === 'sync' ? pending.text : undefined;
    const type = conditionTypes.source;
    const nowMs = access.clock.now();
    try {
      this.webhookSecret = await ensureWebhookSecret(access.client, application);
      const { followed, branches } = await this.#options.repository.listRefs(access, source);
      const wasReachable = isConditionTrue(application.status.conditions, type);
      await changeStatus(access, (status) => {
        status.conditions = withCondition(status.conditions, reachableCondition(status, nowMs), nowMs);
        if (status.attempted === attemptOf(application, followed.commit))
          status.observedGeneration = generation ?? 0;
      });
      const before = this.#head;
      this.#head = { ...followed, generation, request };
      this.#branches = branches;
      if (!sameJson({ ...before, request: request && before?.request }, this.#head)) this.#interrupt();
      this.#loops.previews.wake();
      if (!wasReachable) this.#loops.releases.wake();
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const message = `cannot read the repository, so the running release stays: ${error.message}`;
      this.#options.onLog(message);
      await changeStatus(access, (status) => {
        status.conditions = withCondition(
          status.conditions,
          { type, status: 'False', reason: 'Unreachable', message },
          nowMs,
        );
        if (request !== undefined) status.acceptedRequest = request;
      });
    }
    return durationMs(source.interval);
  }

  /** Takes one step toward the wanted release. */
  async advance(signal: AbortSignal): Promise<number | undefined> {
    this.#waiting = new AbortController();
    this.#building = new AbortController();
    const interruptions = {
      continue: [this.#waiting.signal],
      deploy: [this.#building.signal],
      rollBack: [],
      delete: [],
    };
    const application = await this.#read(this.#access(signal));
    if (!application?.spec.source) return undefined;
    const step = decideStep(application, this.#head, this.#options.clock.monotonicMs() >= this.#retryAtMs);
    if (step.type === 'idle') return this.#rest(withRedactedErrors(this.#access(signal)), application);
    if (application.status.idle) await this.#stayAwake(this.#access(signal));
    // The last release may have defined new kinds.
    if (step.type !== 'continue') this.#discovery = new Discovery(this.#options.client, this.#options.clock);
    const progress = new ProgressWriter(this.#access(signal));
    const access = withRedactedErrors(this.#access(AbortSignal.any([signal, ...interruptions[step.type]])));
    try {
      await this.#act({ ...access, onProgress: (text) => progress.report(text) }, application, step);
    } catch (error) {
      if (!access.signal.aborted) throw error;
    } finally {
      this.#busyAtMs = this.#options.clock.monotonicMs();
      // A deletion that has succeeded leaves no status to write.
      await progress.close().catch((error: unknown) => {
        if (step.type !== 'delete' || !hasReason(error, 'Conflict', 'NotFound')) throw error;
      });
      this.#loops.statuses.wake();
    }
    return 0;
  }

  keepPreviews(signal: AbortSignal): Promise<number | undefined> {
    return this.#withHead('previews', signal, async (access, application) => {
      const { buildTools } = this.#options;
      const isChanging = await syncPreviews({ ...access, buildTools }, application, this.#branches);
      return isChanging ? changingPreviewMs : undefined;
    });
  }

  reportStatuses(signal: AbortSignal): Promise<number | undefined> {
    return this.#withHead('statuses', signal, (access, application, head) =>
      this.#statuses.report(access, application, { head, branches: this.#branches }),
    );
  }

  /** Runs a step that needs a current check of the repository. A step that asks for another turn keeps the deployer awake. */
  async #withHead(
    name: 'previews' | 'statuses',
    signal: AbortSignal,
    step: (access: AppAccess, application: Application, head: Head) => Promise<number | undefined>,
  ): Promise<number | undefined> {
    if (this.#running.has(name)) return changingPreviewMs;
    this.#running.add(name);
    try {
      const access = this.#access(signal);
      const application = await this.#read(access);
      const head = this.#head;
      if (!application || !head || head.generation !== application.metadata.generation) return undefined;
      const nextMs = await step(access, application, head);
      if (nextMs === undefined) return undefined;
      // During the quiet time, the release loop has already scheduled its next turn for the end of that time.
      if (access.clock.monotonicMs() >= this.#busyAtMs + quietMs) this.#loops.releases.wake();
      await this.#stayAwake(access);
      return nextMs;
    } finally {
      this.#running.delete(name);
    }
  }

  /** Checks for drift, and after a quiet time lets the deployer sleep. Returns the time until the next turn. */
  async #rest(access: AppAccess, application: Application): Promise<number> {
    await finishPruning(access, application);
    const intervalMs = durationMs(application.spec.source!.interval)!;
    const [head, branches, busyAtMs] = [this.#head, this.#branches, this.#busyAtMs];
    const leftMs = busyAtMs + quietMs - access.clock.monotonicMs();
    const maySleep =
      head !== undefined &&
      head.generation === application.metadata.generation &&
      intervalMs >= minSleepIntervalMs &&
      isConditionTrue(application.status.conditions, conditionTypes.source);
    if (!maySleep || leftMs > 0) {
      await this.#checkDrift(access, application);
      return leftMs > 0 ? Math.min(intervalMs, leftMs) : intervalMs;
    }
    // Read the versions first, so that a change during the checks wakes the deployer.
    const sightings = await readWatchedObjects(access, application);
    await this.#checkDrift(access, application);
    const nextMs = (await this.keepPreviews(access.signal)) ?? (await this.reportStatuses(access.signal));
    if (nextMs !== undefined) return Math.min(intervalMs, busyPauseMs);
    const retryAtMs = access.clock.now() + this.#retryAtMs - access.clock.monotonicMs();
    await changeStatus(access, (status) => {
      const seen = { ...application, status };
      if (this.#busyAtMs !== busyAtMs || !arePreviewsServed(seen, sightings, branches))
        return void delete status.idle;
      const record = {
        application: applicationDigest(seen),
        objects: objectsDigest(application, sightings),
        refs: refsDigest(application, { followed: head, branches }),
      };
      if (sameJson({ ...status.idle, ...record }, status.idle)) return;
      const dueMs = [
        ...(isRejected(application, head) ? [retryAtMs] : []),
        ...(status.objects?.some(({ prunePending }) => prunePending)
          ? [access.clock.now() + pruningPauseMs]
          : []),
      ];
      status.idle = { ...record, ...(dueMs.length > 0 && { wakeTime: timestamp(Math.min(...dueMs)) }) };
    });
    return this.#busyAtMs === busyAtMs ? intervalMs : Math.min(intervalMs, quietMs);
  }

  async #stayAwake(access: AppAccess): Promise<void> {
    this.#busyAtMs = access.clock.monotonicMs();
    await changeStatus(access, (status) => void delete status.idle);
  }

  async #act(
    access: AppAccess,
    application: Application,
    step: Exclude<Step, { type: 'idle' }>,
  ): Promise<void> {
    const withHelm = { ...access, env: this.#options.env };
    if (step.type === 'continue') return continueRelease(withHelm, application, step.release);
    if (step.type === 'delete') return runDeletion(withHelm, application, step.request);
    if (step.type === 'rollBack') return this.#beginRollback(access, application, step);
    const commit = await deployCommit(access, application, { ...step, workshop: this.#options });
    if (this.#head?.commit === step.head.commit) this.#head = { ...this.#head, commit };
    const { attempted, rejections: before = 0 } = application.status;
    const rejections = attemptOf(application, commit) === attempted ? before + 1 : 1;
    this.#retryAtMs = access.clock.monotonicMs() + exponentialDelayMs(retryBackoff, rejections);
    // The count outlives the task, so that the pauses also grow for a deployer that sleeps between them.
    await changeStatus(access, (status) => {
      if (status.releases?.at(-1)?.phase === 'Rejected') status.rejections = rejections;
      else delete status.rejections;
    });
  }

  async #beginRollback(
    access: AppAccess,
    application: Application,
    step: Step & { type: 'rollBack' },
  ): Promise<void> {
    const head = this.#head;
    const also = (status: ApplicationStatus): void => {
      status.acceptedRequest = step.request;
      // The rollback also holds back a commit that is known, but has not been tried yet.
      if (head) status.attempted = attemptOf(application, head.commit);
    };
    try {
      const target = rollbackTarget(application, step.release);
      const wanted = await desiredOfRelease(access, application, target.number);
      await planRollback(access, wanted);
      const objects = wanted.map(({ object }) => object);
      await beginRelease(access, { objects, origin: originOfRollback(target), also });
    } catch (error) {
      if (!isRefusal(error)) throw error;
      await rejectRelease(access, { origin: { restores: step.release }, message: messageOf(error), also });
    }
  }

  async #checkDrift(access: AppAccess, application: Application): Promise<void> {
    const current = currentRelease(application.status);
    const wanted = current ? await desiredOfRelease(access, application, current.number) : [];
    let drift = await findDrift(access, wanted);
    if (application.spec.drift === 'Revert' && drift.length > 0) {
      for (const { wanted: one, text } of drift) {
        access.onProgress(`reverting drift: ${text}`);
        await restoreObjects(access, [one]).catch((error: unknown) => access.onProgress(messageOf(error)));
      }
      drift = await findDrift(
        access,
        drift.map((each) => each.wanted),
      );
    }
    await changeStatus(access, (status) => {
      status.drift = drift.slice(0, maxDriftEntries).map(({ text }) => text);
      if (drift.length === 0) delete status.drift;
      // A deployer that was killed while it built leaves its progress behind.
      delete status.progress;
    });
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { client, namespace, name, clock } = this.#options;
    let seen: unknown[] | undefined;
    let wasIdle = false;
    const onState = (application: Application | undefined): boolean => {
      const { generation, annotations = {} } = application?.metadata ?? {};
      const state = [generation, annotations[requestAnnotation], annotations[previewCommitAnnotation]];
      if (application && !sameJson(state, seen)) {
        this.wake();
        if ((pendingRequest(application)?.type ?? 'sync') !== 'sync') {
          this.#building.abort();
          this.#interrupt();
        }
      }
      const isIdle = application?.status.idle !== undefined;
      // A controller has found work before the task was stopped.
      if (wasIdle && !isIdle) {
        this.#busyAtMs = clock.monotonicMs();
        this.wake();
        this.#loops.releases.wake();
      }
      if (isIdle && application.status.idle?.application !== applicationDigest(application))
        this.#loops.releases.wake();
      wasIdle = isIdle;
      seen = state;
      return false;
    };
    await waitForObject(client, { resource: Application, key: { namespace, name } }, onState, {
      clock,
      signal,
    });
  }

  #interrupt(): void {
    this.#waiting.abort();
    this.#loops.releases.wake();
  }

  /** Returns undefined for an application that is being deleted. */
  async #read(access: AppAccess): Promise<Application | undefined> {
    const application = await readApplication(access);
    return application.metadata.deletionTimestamp === undefined ? application : undefined;
  }

  #access(signal: AbortSignal): AppAccess {
    const { client, namespace, name, clock, onLog } = this.#options;
    return { client, namespace, name, clock, signal, discovery: this.#discovery, onProgress: onLog };
  }
}
