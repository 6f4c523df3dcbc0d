/** Makes `gantry apply` record a release of an application, prune it, and roll its services back together. */
import { applicationAnnotation } from '../../api/kinds/applications/application-names.ts';
import { currentRelease, memberOf, uniqueMembers } from '../../api/kinds/applications/application-state.ts';
import {
  hookStagesOf,
  isArgoHook,
  runsInRelease,
  waveOf,
} from '../../api/kinds/applications/sync-annotations.ts';
import { type Application, Job } from '../../api/kinds/resources.ts';
import { hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { parseTimeout } from '../../lib/terminal/age.ts';
import { isGantryJob } from '../../operations/apply/job-order.ts';
import type { Manifest } from '../../operations/apply/manifest.ts';
import { desiredObjects } from '../../operations/apply/manifest-objects.ts';
import { type AppAccess, readApplication } from '../../operations/apps/app-access.ts';
import { type AppliedRelease, findUnmanaged, recordApply } from '../../operations/apps/applied-release.ts';
import { inCreationOrder, validateRelease } from '../../operations/apps/apply-release.ts';
import { requireUnclaimed } from '../../operations/apps/membership.ts';
import { unhonouredAnnotations } from '../../operations/apps/plan/foreign-annotations.ts';
import { handOver, planHandOver } from '../../operations/apps/plan/hand-over.ts';
import { prune } from '../../operations/apps/prune.ts';
import { setOutcome } from '../../operations/apps/release-records.ts';
import { restoreRelease } from '../../operations/apps/roll-back.ts';
import type { Project } from '../../operations/compose/file/project.ts';
import { listProjectObjects, serviceOf } from '../../operations/compose/live-objects.ts';
import { objectName } from '../../operations/compose/objects/compose-object.ts';
import type { CommandContext } from '../command.ts';
import { dryRunSuffix, parseDryRun, type WriteOptions } from '../manifests/dry-run.ts';
import { reportFailure } from '../output/failure.ts';
import { printServerWarning } from '../output/server-warning.ts';
import type { GlobalOptions } from '../session.ts';
import { appAccess } from './app-context.ts';

export interface ApplicationApply {
  name: string;
  /** These carry the application's mark already. */
  manifests: readonly Manifest[];
  project: Project | undefined;
  options: WriteOptions &
    GlobalOptions & {
      prune?: boolean;
      wait?: boolean;
      timeout?: string;
      output?: string;
      atomic?: boolean;
    };
  /** Applies the manifests, and returns the exit code. */
  apply(manifests: Manifest[]): Promise<number>;
}

/** Returns the exit code. With --wait, pruning follows the rollout, so that old tasks keep their settings until then. */
export async function applyAsApplication(
  context: CommandContext,
  request: ApplicationApply,
): Promise<number> {
  const { name, manifests, project, options } = request;
  const applicable = applicableManifests(context, manifests);
  const apply = (): Promise<number> => request.apply(applicable);
  const dryRun = parseDryRun(options.dryRun);
  if (dryRun !== 'none' && !options.prune) return apply();
  const access = await appAccess(context, name, options.output ? 'err' : 'out');
  const wanted = inCreationOrder(await desiredObjects(manifests, access, options));
  const objects = wanted.map(({ object }) => object).filter(({ metadata }) => metadata.name);
  const live = project && (await listProjectObjects(project, access));
  // Objects that an earlier version of Gantry deployed are in no list yet.
  const adopted = [...(live?.orphans ?? []), ...(live?.defined ?? [])].map(
    ({ resource: { apiVersion, kind }, object }) => memberOf({ ...object, apiVersion, kind }),
  );
  const isSpared = (object: AnyObject): boolean => isOfInactiveProfile(object, project);
  if (dryRun !== 'none') {
    const code = await apply();
    const { metadata, status } = (await findUnmanaged(access)) ?? { metadata: access, status: {} };
    const listed = uniqueMembers([...adopted, ...(status.objects ?? [])]);
    const onProgress = (text: string): void => access.onProgress(`${text}${dryRunSuffix(dryRun)}`);
    await prune({ ...access, onProgress }, { metadata, status } as Application, {
      wanted: objects,
      candidates: listed,
      isSpared,
      dryRun: true,
    });
    return code;
  }
  // Without --prune, nothing may be taken from the objects that the files no longer have. A Compose project keeps the
  // services of its other profiles, and refuses a second writer itself.
  const handsOver = options.prune && !project;
  if (handsOver && (await planHandOver(access, wanted)).length > 0) await validateRelease(access, wanted);
  let recorded: AppliedRelease;
  try {
    const existing = await findUnmanaged(access);
    await requireUnclaimed(
      access.client,
      wanted.filter(({ object }) => object.metadata.annotations?.[applicationAnnotation]),
      access,
    );
    recorded = await recordApply(access, existing, { objects, adopted });
  } catch (error) {
    // A Compose project deploys without its record, as it does on a cluster of an earlier release.
    if (!project || options.prune || !hasReason(error, 'Forbidden', 'NotFound', 'BadRequest', 'Invalid'))
      throw error;
    printServerWarning(
      context.io,
      `this release is not recorded, so 'gantry app rollback' cannot return to it: ${error.message}`,
    );
    return apply();
  }
  const { application, release } = recorded;
  if (handsOver) await handOver(access, wanted, { timeoutMs: parseTimeout(options.timeout) });
  const code = await apply();
  if (context.signal.aborted) return code;
  if (code === 0) {
    if (release)
      await setOutcome(access, release, { phase: options.wait ? 'Succeeded' : 'Applied', objects });
    if (options.prune) await prune(access, application, { wanted: objects, isSpared });
  } else if (release) {
    await setOutcome(access, release, { phase: 'Failed', message: 'gantry apply failed; see its output' });
    if (options.wait && !options.atomic)
      await rollBackTogether(context, access, { objects, timeout: options.timeout });
  }
  return code;
}

/** Leaves out the hooks that are meant for a failure or a deletion, and warns of what only a deployer honours. */
function applicableManifests({ io }: CommandContext, manifests: readonly Manifest[]): Manifest[] {
  return manifests.filter((manifest) => {
    const { object } = manifest;
    const { file, line } = manifest.place('metadata');
    const warn = (text: string): void => printServerWarning(io, `${file}:${line}: ${text}`);
    for (const { message } of unhonouredAnnotations(manifest)) printServerWarning(io, message);
    const isForOtherOccasion =
      !runsInRelease(object) && (isArgoHook(object) || hookStagesOf(object).length > 0);
    if (isForOtherOccasion)
      warn(
        `${object.kind} is not applied, because it is a hook for ${hookStagesOf(object).join(', ') || 'Skip'}`,
      );
    else if (isArgoHook(object) || waveOf(object) !== 0)
      warn("gantry apply ignores the order of Argo CD's hooks and waves; use 'gantry app create --git'");
    return !isForOtherOccasion;
  });
}

/** As in Docker Compose, a service that the file has in another profile is no orphan. */
function isOfInactiveProfile(object: AnyObject, project: Project | undefined): boolean {
  const inactive = project?.serviceNames.filter((name) =>
    project.services.every((service) => service.name !== name),
  );
  return inactive?.map(objectName).includes(serviceOf(object)) ?? false;
}

/** If a job has rolled itself back, the others follow, so that no two versions of one image keep running. */
async function rollBackTogether(
  { io }: CommandContext,
  access: AppAccess,
  { objects, timeout }: { objects: readonly AnyObject[]; timeout: string | undefined },
): Promise<void> {
  const application = await readApplication(access);
  const [target, failed] = [currentRelease(application.status), application.status.releases?.at(-1)];
  if (!target || !failed) return;
  for (const { metadata } of objects.filter(isGantryJob)) {
    const job = await access.client.get(Job, metadata).catch(undefinedIfNotFound);
    const reverted = conditionOf(job?.status.conditions, 'Reverted');
    if (reverted?.status !== 'True' || (reverted.lastTransitionTime ?? '') < failed.time) continue;
    io.err(
      `job/${metadata.name} was rolled back, so the whole application returns to release ${target.number}.\n`,
    );
    const wait = { timeoutMs: parseTimeout(timeout) };
    await restoreRelease(access, application, { target, wait }).catch((error: unknown) =>
      reportFailure(error, io),
    );
    return;
  }
}
