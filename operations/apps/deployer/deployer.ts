/**
 * The deployer of one application, which runs in a task with the application's service account (design 0118). One loop
 * checks the repository, one releases, and one keeps the previews, so that a long build delays neither of the others.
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
import { Application } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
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
import { beginRelease, desiredOfRelease, readRelease, rejectRelease } from '../release-records.ts';
import { originOfRollback, rollbackTarget } from '../roll-back.ts';
import { attemptOf, decideStep, type Head, type Step } from './decide.ts';
import { deployCommit, type Workshop } from './deploy-commit.ts';
import { syncPreviews } from './previews.ts';
import { ProgressWriter } from './progress-writer.ts';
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
const changingPreviewMs = 1000;
const retryBackoff = { baseMs: 60_000, maxMs: 3_600_000 };
const maxDriftEntries = 50;

export class Deployer {
  /** The secret of the webhook, as of the last check of the repository. */
  webhookSecret: string | undefined;
  readonly #options: DeployerOptions;
  readonly #loops: Record<'watch' | 'source' | 'releases' | 'previews', Loop>;
  #head: Head | undefined;
  /** The commits of the other branches, from the same check as `#head`. */
  #branches: ReadonlyMap<string, string> = new Map();
  /** Aborting this ends the wait for a release, which then continues unless a newer one takes its place. */
  #waiting = new AbortController();
  /** Aborting this ends the build of a commit, so that a rollback need not wait for it. */
  #building = new AbortController();
  #retry = { attempt: '', failures: 0, atMs: 0 };
  #discovery: Discovery;

  constructor(options: DeployerOptions) {
    const { client, clock, logger } = options;
    const common = { clock, logger, intervalMs: idleMs };
    this.#options = options;
    this.#discovery = new Discovery(client, clock);
    this.#loops = {
      watch: new Loop({ ...common, name: 'application-watch', step: (signal) => this.#watch(signal) }),
      source: new Loop({ ...common, name: 'application-source', step: (signal) => this.checkSource(signal) }),
      releases: new Loop({ ...common, name: 'application-releases', step: (signal) => this.advance(signal) }),
      previews: new Loop({
        ...common,
        name: 'application-previews',
        step: (signal) => this.keepPreviews(signal),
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
    const interruptions = { continue: [this.#waiting.signal], deploy: [this.#building.signal], rollBack: [] };
    const application = await this.#read(this.#access(signal));
    if (!application?.spec.source) return undefined;
    const step = decideStep(application, this.#head, this.#options.clock.monotonicMs() >= this.#retry.atMs);
    if (step.type === 'idle') {
      await this.#checkDrift(this.#access(signal), application);
      return durationMs(application.spec.source.interval);
    }
    // The last release may have defined new kinds.
    if (step.type !== 'continue') this.#discovery = new Discovery(this.#options.client, this.#options.clock);
    const progress = new ProgressWriter(this.#access(signal));
    const access = this.#access(AbortSignal.any([signal, ...interruptions[step.type]]));
    try {
      await this.#act({ ...access, onProgress: (text) => progress.report(text) }, application, step);
    } catch (error) {
      if (!access.signal.aborted) throw error;
    } finally {
      await progress.close();
    }
    return 0;
  }

  async keepPreviews(signal: AbortSignal): Promise<number | undefined> {
    const access = this.#access(signal);
    const application = await this.#read(access);
    if (!application || !this.#head || this.#head.generation !== application.metadata.generation)
      return undefined;
    const { buildTools } = this.#options;
    return (await syncPreviews({ ...access, buildTools }, application, this.#branches))
      ? changingPreviewMs
      : undefined;
  }

  async #act(
    access: AppAccess,
    application: Application,
    step: Exclude<Step, { type: 'idle' }>,
  ): Promise<void> {
    if (step.type === 'continue') return continueRelease(access, application, step.release);
    if (step.type === 'rollBack') return this.#beginRollback(access, application, step);
    const commit = await deployCommit(access, application, { ...step, workshop: this.#options });
    if (this.#head?.commit === step.head.commit) this.#head = { ...this.#head, commit };
    const attempt = attemptOf(application, commit);
    const failures = attempt === this.#retry.attempt ? this.#retry.failures + 1 : 1;
    this.#retry = {
      attempt,
      failures,
      atMs: access.clock.monotonicMs() + exponentialDelayMs(retryBackoff, failures),
    };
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
      const objects = await readRelease(access, application, target.number);
      await beginRelease(access, { objects, origin: originOfRollback(target), also });
    } catch (error) {
      if (!hasReason(error, 'Conflict', 'NotFound', 'Forbidden')) throw error;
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
    const onState = (application: Application | undefined): boolean => {
      const { generation, annotations = {} } = application?.metadata ?? {};
      const state = [generation, annotations[requestAnnotation], annotations[previewCommitAnnotation]];
      if (application && !sameJson(state, seen)) {
        this.wake();
        if (pendingRequest(application)?.type === 'rollback') {
          this.#building.abort();
          this.#interrupt();
        }
      }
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
