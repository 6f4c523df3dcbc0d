/** Checks out the newest commit, and records it as a release, unless it changes nothing. Applies no release. */

import { join } from 'node:path';
import type { ApplicationStatus } from '../../../api/kinds/applications/application-shapes.ts';
import { isGood, shortCommit } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { undefinedIf } from '../../../api/meta/api-error.ts';
import { messageOf } from '../../../lib/errors.ts';
import { type AppAccess, changeStatus } from '../app-access.ts';
import { restoreObjects } from '../apply-release.ts';
import { findDrift } from '../drift.ts';
import { moveToHelm } from '../helm/plan-chart.ts';
import {
  beginRelease,
  desiredOfRelease,
  hasObjects,
  type Origin,
  rejectRelease,
} from '../release-records.ts';
import { chartFolder, chartInputs, chartMetadata } from '../render/chart-inputs.ts';
import { attemptOf, type Head } from './decide.ts';
import type { Commit, GitRepository } from './git-repository.ts';
import { planCommit, type Workshop } from './plan-commit.ts';

const maxWarnings = 20;

/** Records a release that is under way or rejected, and returns the commit, which can be newer than that of `head`. */
export async function deployCommit(
  access: AppAccess,
  given: Application,
  { head, request, workshop }: { head: Head; request: string | undefined; workshop: Workshop },
): Promise<string> {
  const warnings = new Set<string>();
  let origin: Origin & { commit: string } = { commit: head.commit };
  const also = (status: ApplicationStatus): void => {
    status.attempted = attemptOf(given, origin.commit);
    status.observedGeneration = given.metadata.generation ?? 0;
    if (request !== undefined) status.acceptedRequest = request;
    delete status.progress;
  };
  try {
    access.onProgress(`fetching commit ${shortCommit(head.commit)}`);
    const { commit, application } = await checkOut(access, given, { repository: workshop.repository, head });
    origin = commit;
    const { objects, chart, helmRevision, isUnchanged } = await planCommit(access, application, {
      ...workshop,
      commit: origin.commit,
      isRequested: request !== undefined,
      onWarning: (text) => warnings.add(text),
    });
    if (isUnchanged) warnings.clear();
    for (const text of warnings) workshop.onLog(`Warning: ${text}`);
    if (warnings.size > 0)
      origin.warnings = [...warnings].slice(0, maxWarnings).map((text) => text.slice(0, 500));
    const last = application.status.releases?.at(-1);
    const isReusable = last && (isGood(last) || last.phase === 'Underway') && last.restores === undefined;
    // Helm keeps a chart's version and values too, so a chart is compared by its inputs.
    const isSame = async (): Promise<boolean> =>
      chart ? isUnchanged === true : await hasObjects(access, application, { release: last!, objects });
    if (!isReusable || !(await isSame())) {
      await beginRelease(access, {
        objects,
        chart,
        origin: { ...origin, ...(helmRevision && { helmRevision }) },
        also,
      });
      return origin.commit;
    }
    const reverts = request !== undefined && isGood(last);
    const drift = reverts
      ? await findDrift(access, await desiredOfRelease(access, application, last.number))
      : [];
    await restoreObjects(
      access,
      drift.map(({ wanted }) => wanted),
    );
    await changeStatus(access, (status) => {
      Object.assign(
        status.releases?.find(({ number }) => number === last.number) ?? {},
        isUnchanged ? {} : { warnings: undefined },
        origin,
      );
      if (reverts) delete status.drift;
      also(status);
    });
  } catch (error) {
    if (access.signal.aborted) throw error;
    workshop.onLog(`commit ${shortCommit(origin.commit)} was rejected: ${messageOf(error)}`);
    await rejectRelease(access, { origin, message: messageOf(error), also });
  }
  return origin.commit;
}

/** If the commit has a chart, Helm gets a record of the running release, and the result has the changed application. */
async function checkOut(
  access: AppAccess,
  given: Application,
  { repository, head }: { repository: GitRepository; head: Head },
): Promise<{ commit: Commit; application: Application }> {
  const { spec, status } = given;
  const source = { directory: repository.directory, paths: spec.source!.paths, values: spec.values ?? {} };
  let commit = await repository.checkOut(access, spec.source!, head.ref);
  const folder = chartFolder(source);
  if (folder === undefined) return { commit, application: given };
  const inputs = async (): Promise<string | undefined> => {
    // The paths and values of the running release are known only if it is the last attempt, and they have not changed.
    const last = status.releases?.at(-1);
    if (!last?.commit || last.number !== status.release || status.attempted !== attemptOf(given, last.commit))
      return undefined;
    if (last.commit === commit.commit) return chartInputs(source)?.hash;
    const found = await repository
      .checkOut(access, spec.source!, last.commit)
      .catch(undefinedIf('BadRequest'));
    const hash = found && chartInputs(source)?.hash;
    commit = await repository.checkOut(access, spec.source!, head.ref);
    return hash;
  };
  const metadata = chartMetadata(join(source.directory, folder));
  const application = await moveToHelm(access, given, { metadata, inputs });
  return { commit, application: { ...application, spec } };
}
