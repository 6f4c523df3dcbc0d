/**
 * Reports the results of commits to the Git server, for an application and for its previews, which never get the token.
 *
 * Invariant: a status is listed in `status.commitStatuses` before it is posted, and marked afterwards. A deployer that
 * is killed therefore repeats a status at worst, and leaves no commit pending. No release waits for this module.
 */
import { previewNameAnnotation } from '../../../api/kinds/applications/application-names.ts';
import type { ApplicationStatus, CommitStatus } from '../../../api/kinds/applications/application-shapes.ts';
import { conditionTypes } from '../../../api/kinds/applications/application-state.ts';
import { Application, Secret } from '../../../api/kinds/resources.ts';
import { undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { conditionOf, withCondition } from '../../../api/meta/conditions.ts';
import { sameJson } from '../../../lib/json.ts';
import { exponentialDelayMs } from '../../../lib/loop.ts';
import { type AppAccess, changeStatus } from '../app-access.ts';
import { CommitStatusError, postStatus, type StatusApi, statusApiOf } from './commit-status-api.ts';
import { decideStatuses, isNewest, isSameStatus, type Target } from './commit-status-plan.ts';

/** The result of the last check of the repository. */
export interface KnownRefs {
  head: { ref: string; commit: string };
  branches: ReadonlyMap<string, string>;
}

const backoff = { baseMs: 5000, maxMs: 300_000 };
/** How long a failing server keeps an otherwise idle deployer running. */
const patienceMs = 600_000;
const maxFailuresPerTurn = 3;
const type = conditionTypes.commitStatus;

export class CommitStatusReporter {
  /** The last failed attempt. It is repeated at `atMs`, or as soon as its inputs change. */
  #failed: { inputs: unknown; count: number; atMs: number; error: CommitStatusError } | undefined;

  /** Returns the time until a retry, or undefined if nothing is left that is worth waiting for. */
  async report(access: AppAccess, application: Application, refs: KnownRefs): Promise<number | undefined> {
    const { client, namespace, clock } = access;
    const { source } = application.spec;
    if (!source || application.metadata.annotations?.[previewNameAnnotation] !== undefined) return undefined;
    const { secretName: name } = source;
    const secret = name
      ? await client.get(Secret, { namespace, name }).catch(undefinedIfNotFound)
      : undefined;
    let api: StatusApi | undefined;
    try {
      api = statusApiOf(source.url, secret?.data ?? {});
    } catch (error) {
      if (!(error instanceof CommitStatusError)) throw error;
      await changeStatus(access, (status) => setProblem(status, error, clock.now()));
      return undefined;
    }
    if (!api) {
      await forgetStatuses(access, application);
      return undefined;
    }
    const targets = await targetsOf(access, application, refs);
    const statuses = decideStatuses(application, targets);
    const due = statuses.filter(({ posted }) => !posted);
    if (!sameJson(statuses, application.status.commitStatuses))
      await changeStatus(access, (status) => {
        status.commitStatuses = statuses;
      });
    let { conditions } = application.status;
    if (due.length === 0 && !conditionOf(conditions, type)) return undefined;
    const inputs = JSON.stringify([api, application.status.acceptedRequest, due.at(0)]);
    const failed = this.#failed;
    if (!failed || failed.inputs !== inputs || clock.monotonicMs() >= failed.atMs) {
      const { error, recorded } = await postAll(access, api, { due, targets });
      ({ conditions } = recorded.status);
      const count = (failed?.count ?? 0) + 1;
      const delayMs = Math.max(exponentialDelayMs(backoff, count), error?.retryAfterMs ?? 0);
      this.#failed = error && { inputs, count, error, atMs: clock.monotonicMs() + delayMs };
    }
    if (!this.#failed || this.#failed.error.scope === 'Settings') return undefined;
    const delayMs = Math.max(0, this.#failed.atMs - clock.monotonicMs());
    const sinceMs = Date.parse(conditionOf(conditions, type)?.lastTransitionTime ?? '');
    return clock.now() + delayMs < sinceMs + patienceMs ? delayMs : undefined;
  }
}

async function targetsOf(
  { client, name }: AppAccess,
  application: Application,
  { head, branches }: KnownRefs,
): Promise<Target[]> {
  const ref = head.ref.replace(/^refs\/(heads|tags)\//, '');
  const targets: Target[] = [{ ref, preview: false, commit: head.commit, application }];
  for (const { branch, namespace } of application.status.previews ?? []) {
    const commit = branches.get(branch);
    if (commit === undefined) continue;
    const child = await client
      .get(Application, { namespace, name })
      .catch(undefinedIf('NotFound', 'Forbidden'));
    targets.push({ ref: branch, preview: true, commit, application: child });
  }
  return targets;
}

/** Posts the statuses and records the result. Returns the first error, and the application with that result. */
async function postAll(
  access: AppAccess,
  api: StatusApi,
  { due, targets }: { due: readonly CommitStatus[]; targets: readonly Target[] },
): Promise<{ error: CommitStatusError | undefined; recorded: Application }> {
  const { namespace, name, signal, clock } = access;
  const done: CommitStatus[] = [];
  const abandoned: CommitStatus[] = [];
  const errors: CommitStatusError[] = [];
  for (const status of due) {
    const context = `gantry/${namespace}/${name}${status.preview ? '/preview' : ''}`;
    try {
      await postStatus(api, status, { context, signal });
      done.push(status);
    } catch (error) {
      if (!(error instanceof CommitStatusError) || signal.aborted) throw error;
      access.onProgress(`cannot post a commit status: ${error.message}`);
      // After a forced push, the server may no longer have an earlier commit.
      if (error.scope === 'Commit' && !isNewest(status, targets)) abandoned.push(status);
      else errors.push(error);
      if (error.scope !== 'Commit' || errors.length === maxFailuresPerTurn) break;
    }
  }
  const recorded = await changeStatus(access, (status) => {
    status.commitStatuses = (status.commitStatuses ?? [])
      .filter((each) => !abandoned.some((other) => isSameStatus(each, other)))
      .map((each) => (done.some((other) => isSameStatus(each, other)) ? { ...each, posted: true } : each));
    setProblem(status, errors[0], clock.now());
  });
  return { error: errors[0], recorded };
}

async function forgetStatuses(access: AppAccess, application: Application): Promise<void> {
  if (!application.status.commitStatuses && !conditionOf(application.status.conditions, type)) return;
  await changeStatus(access, (status) => {
    delete status.commitStatuses;
    setProblem(status, undefined, access.clock.now());
  });
}

function setProblem(status: ApplicationStatus, error: CommitStatusError | undefined, nowMs: number): void {
  const message = `cannot post commit statuses, which does not affect releases: ${error?.message}`;
  status.conditions = error
    ? withCondition(status.conditions, { type, status: 'False', reason: 'NotPosted', message }, nowMs)
    : (status.conditions ?? []).filter((condition) => condition.type !== type);
}
