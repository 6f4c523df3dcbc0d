/**
 * Deletes an application that has hooks for its deletion. The deployer does this and not the user who asks, because a
 * repository's hooks must run with the application's permissions.
 */
import { appliedRelease } from '../../../api/kinds/applications/application-state.ts';
import { Application } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { removeObjects } from '../../../controllers/applications/remove-objects.ts';
import { durationMs } from '../../../lib/duration.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { HelmAccess } from '../helm/helm-program.ts';
import { uninstallChart } from '../helm/uninstall-chart.ts';
import { runDeletionHooks } from '../hooks.ts';
import { isRefusal } from '../plan/rollback-plan.ts';
import { removalContext } from '../prune.ts';
import { desiredOfRelease, rejectRelease } from '../release-records.ts';

/** If a hook fails, the application stays, and its history has the reason. Every step can be repeated. */
export async function runDeletion(
  access: HelmAccess,
  application: Application,
  request: string,
): Promise<void> {
  const { metadata, spec, status } = application;
  const timeoutMs = durationMs(spec.timeout)!;
  const release = appliedRelease(status);
  try {
    if (!(await uninstallChart(access, application, timeoutMs)) && release) {
      const wanted = await desiredOfRelease(access, application, release.number);
      await runDeletionHooks(access, wanted, 'PreDelete', timeoutMs);
      await removeObjects(removalContext(access), application, status.objects ?? []);
      await runDeletionHooks(access, wanted, 'PostDelete', timeoutMs);
    }
  } catch (error) {
    if (access.signal.aborted || !(isRefusal(error) || hasReason(error, 'Timeout'))) throw error;
    return rejectRelease(access, {
      origin: { subject: 'Delete the application' },
      message: messageOf(error),
      also: (draft) => {
        draft.acceptedRequest = request;
      },
    });
  }
  await access.client.delete(Application, metadata, {
    preconditions: { uid: metadata.uid },
    propagationPolicy: 'Background',
  });
}
