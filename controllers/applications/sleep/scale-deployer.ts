/** Scales the job of a deployer to zero while its application's status says that it sleeps, and wakes it otherwise. */
import { deployerScales, sleepStateOf } from '../../../api/kinds/jobs/deployer-scale.ts';
import { desiredTaskCount } from '../../../api/kinds/jobs/job-state.ts';
import { Application, Job } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { ReconcileContext, Result } from '../../../client/controller.ts';
import { ignoringChanges, isWritten } from '../../toolkit/ignoring-changes.ts';
import { sleepLeftMs } from './decide.ts';

/** Changes nothing if a user has set the job's scale. */
export async function scaleDeployer(
  application: Application,
  job: Job,
  { client, clock }: Pick<ReconcileContext, 'client' | 'clock'>,
): Promise<Result | undefined> {
  const state = sleepStateOf(job);
  const { resourceVersion } = job.metadata;
  const setScale = (scale: object | null): Promise<boolean> =>
    isWritten(() =>
      client.patch(Job, job.metadata, {
        type: 'merge',
        body: { metadata: { resourceVersion }, spec: { scale } },
      }),
    );
  const leftMs = sleepLeftMs(application, job, clock.now());
  if (leftMs > 0) {
    if (state !== 'asleep') await setScale(deployerScales.asleep);
    return { requeueAfterMs: leftMs };
  }
  const { idle, ...status } = application.status;
  // A deployer of an earlier Gantry release would leave the record in place, and be stopped in the middle of its work.
  if (idle?.asleep && !(await isWritten(() => client.updateStatus(Application, { ...application, status }))))
    return undefined;
  if (state === undefined) return undefined;
  if ((job.spec.replicas ?? 1) !== 1) await setScale(null);
  else if (state === 'asleep') await setScale(deployerScales.awake);
  else if (desiredTaskCount(job) === 0 && job.status.scale?.lastDemandTime === undefined) {
    // The autoscaler starts a task for this, as for a connection.
    const scale = { ...job.status.scale, replicas: 0, lastDemandTime: timestamp(clock.now()) };
    await ignoringChanges(() => client.updateStatus(Job, { ...job, status: { ...job.status, scale } }));
  }
  return undefined;
}
