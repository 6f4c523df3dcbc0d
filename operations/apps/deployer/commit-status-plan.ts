/**
 * Decides which status each commit should have on the Git server. Pure functions.
 *
 * Invariant: a description has only fixed words, numbers and the names of objects, because anyone who can read the
 * repository sees it. Commits come from the Git server, never from a preview, whose branch can write its status.
 */
import { maxCommitStatuses } from '../../../api/kinds/applications/application-names.ts';
import type { CommitStatus, Release } from '../../../api/kinds/applications/application-shapes.ts';
import { conditionTypes } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { sameJson } from '../../../lib/json.ts';

/** The followed branch or tag, or a branch that has a preview. */
export interface Target {
  ref: string;
  preview: boolean;
  /** The newest commit of the ref. */
  commit: string;
  /** The application that deploys the ref. Unset if a preview has none yet. */
  application: Application | undefined;
}

type Result = Pick<CommitStatus, 'state' | 'description' | 'url'>;

/** GitHub's limit. GitLab's is 255. */
const maxDescriptionLength = 140;
/** GitLab's limit. */
const maxUrlLength = 255;

// GitLab refuses to replace one running status with another, so there is only one description.
const pending: Result = { state: 'Pending', description: 'Deploying' };
const superseded: Result = { state: 'Superseded', description: 'Superseded before it was deployed' };
const noPreview: Result = {
  state: 'Failed',
  description: 'The preview cannot be deployed; see gantry app list',
};

export function isSameStatus(
  { posted: _left, ...left }: CommitStatus,
  { posted: _right, ...right }: CommitStatus,
) {
  return sameJson(left, right);
}

const isOfRef = (status: CommitStatus, { ref, preview }: Target): boolean =>
  status.ref === ref && status.preview === preview;

export const isNewest = (status: CommitStatus, targets: readonly Target[]): boolean =>
  targets.some((target) => isOfRef(status, target) && status.commit === target.commit);

/** Returns the statuses of the newest commits, and then those of earlier commits that lack their final status. */
export function decideStatuses(parent: Application, targets: readonly Target[]): CommitStatus[] {
  const known = parent.status.commitStatuses ?? [];
  const newest = targets.map((target): CommitStatus => {
    const { ref, preview, commit } = target;
    const before = known.find((status) => isOfRef(status, target) && status.commit === commit);
    const result = newestResult(parent, target);
    // The release of a commit can leave the history, or be rolled back, which does not change how it ended.
    if (!result && before && before.state !== 'Pending') return before;
    return { ref, preview, commit, ...(result ?? superseded), posted: false };
  });
  const earlier = known
    .filter((status) => !isNewest(status, targets))
    .map((status): CommitStatus => {
      const { ref, preview, commit, state } = status;
      if (state !== 'Pending') return status;
      const target = targets.find((each) => isOfRef(status, each));
      return { ref, preview, commit, ...earlierResult(commit, target), posted: false };
    });
  const withPosted = (status: CommitStatus): CommitStatus =>
    known.find((each) => isSameStatus(each, status)) ?? status;
  return [
    ...newest.map(withPosted),
    ...earlier.map(withPosted).filter(({ state, posted }) => state === 'Pending' || !posted),
  ].slice(0, maxCommitStatuses);
}

/** Returns undefined if the deployer has dealt with the commit, but has no release of it. */
function newestResult(parent: Application, { application, commit, preview }: Target): Result | undefined {
  if (!application) return isFalse(parent, conditionTypes.previews) ? noPreview : pending;
  if (hasAttempted(application, commit)) return resultOf(application, commit);
  const isBlocked =
    isFalse(application, conditionTypes.deployer) || isFalse(application, conditionTypes.source);
  return preview && isBlocked ? noPreview : pending;
}

function earlierResult(commit: string, target: Target | undefined): Result {
  if (!target?.application) return superseded;
  // Until the deployer turns to the newest commit, it may still be building this one.
  return (
    resultOf(target.application, commit) ??
    (hasAttempted(target.application, target.commit) ? superseded : pending)
  );
}

function resultOf({ metadata, status }: Application, commit: string): Result | undefined {
  const release = status.releases?.findLast((each) => each.commit === commit && each.restores === undefined);
  if (!release) return undefined;
  const { number, phase } = release;
  const failed = (outcome: string): Result => ({
    state: 'Failed',
    description:
      `Release ${number} ${outcome}; see gantry app history ${metadata.name} -n ${metadata.namespace}`.slice(
        0,
        maxDescriptionLength,
      ),
  });
  const url = status.urls?.find(isLink);
  const succeeded: Result = {
    state: 'Succeeded',
    description: `Release ${number} succeeded`,
    ...(url && { url }),
  };
  const results: Record<Release['phase'], Result> = {
    Underway: pending,
    RollingBack: pending,
    Succeeded: succeeded,
    Applied: succeeded,
    Rejected: failed('was rejected'),
    RolledBack: failed('was rolled back'),
    Failed: failed('failed'),
    Superseded: superseded,
  };
  return results[phase];
}

const hasAttempted = ({ status }: Application, commit: string): boolean =>
  status.attempted?.startsWith(commit) === true;

const isFalse = ({ status }: Application, type: string): boolean =>
  conditionOf(status.conditions, type)?.status === 'False';

const isLink = (url: string): boolean => url.length <= maxUrlLength && /^https?:\/\/[a-z0-9.-]+$/i.test(url);
