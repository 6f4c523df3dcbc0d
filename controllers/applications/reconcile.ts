/**
 * The application controller. It runs a deployer job for each application that follows Git, and deletes the objects of
 * a deleted application. It never reads a repository, and applies nothing that a user wrote (design 0118).
 */

import { applicationFinalizer, deployerName } from '../../api/kinds/applications/application-names.ts';
import { conditionTypes } from '../../api/kinds/applications/application-state.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { apiVersionOf, names } from '../../api/kinds/names.ts';
import { Application, Job, Task } from '../../api/kinds/resources.ts';
import { hasCause, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Explanation } from '../../api/meta/conditions.ts';
import { withoutFinalizer } from '../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../client/controller.ts';
import { messageOf } from '../../lib/errors.ts';
import { someNames } from '../../lib/name-list.ts';
import { ignoringChanges, isApiRejection } from '../toolkit/ignoring-changes.ts';
import { deployerJob, isDeployerOf } from './deployer-job.ts';
import { deleteHelmRecords, deleteReleaseSecrets } from './release-secrets.ts';
import { isEditable, type RemovalContext, removeObjects } from './remove-objects.ts';
import { reportProblem } from './report-problem.ts';
import { scaleDeployer } from './sleep/scale-deployer.ts';

export const applicationController: ControllerDefinition = controller(Application)
  .owns(Job)
  .options({ name: 'application' })
  .reconcile(reconcileApplication);

const retryMs = 30_000;
const stoppingPollMs = 500;

async function reconcileApplication(
  application: Application,
  context: ReconcileContext,
): Promise<Result | undefined> {
  const { metadata, spec } = application;
  if (metadata.deletionTimestamp !== undefined) return finalize(application, context);
  const job = context.cache(Job).get(`${metadata.namespace}/${deployerName(metadata.name)}`);
  if (!spec.source && job && isDeployerOf(job, application)) await deleteJob(job, context);
  const problem = spec.source && (await ensureDeployer(application, job, context));
  await reportProblem(context, application, { type: conditionTypes.deployer, problem });
  if (problem) return { requeueAfterMs: retryMs };
  return spec.source && job ? scaleDeployer(application, job, context) : undefined;
}

async function deleteJob({ metadata }: Job, { client }: ReconcileContext): Promise<void> {
  await client
    .delete(Job, metadata, { preconditions: { uid: metadata.uid }, propagationPolicy: 'Background' })
    .catch(undefinedIf('NotFound', 'Conflict'));
}

/** Leaves other changes to the job in place, so that users can give a deployer more memory or a proxy. */
async function ensureDeployer(
  application: Application,
  job: Job | undefined,
  { client }: ReconcileContext,
): Promise<Explanation | undefined> {
  const { serviceAccountName } = application.spec;
  if (job && !isDeployerOf(job, application))
    return {
      reason: 'NameTaken',
      message: `the deployer needs the name of job/${job.metadata.name}; delete that job, or rename the application`,
    };
  try {
    if (!job) await client.create(Job, deployerJob(application)).catch(undefinedIf('AlreadyExists'));
    else if (job.spec.template.spec.serviceAccountName !== serviceAccountName) {
      const body = { spec: { template: { spec: { serviceAccountName } } } };
      await client.patch(Job, job.metadata, { type: 'merge', body });
    }
    return undefined;
  } catch (error) {
    // A restore can cancel the deletion of the namespace, so that error is retried too.
    if (!isApiRejection(error) || hasCause(error, 'NamespaceTerminating')) throw error;
    return { reason: 'FailedCreate', message: `cannot run the deployer: ${messageOf(error)}` };
  }
}

const builtinResourceOf: RemovalContext['resourceOf'] = async ({ apiVersion, kind }) => {
  const found = Object.values(names).find((each) => each.kind === kind && apiVersionOf(each) === apiVersion);
  return found && { ...found, apiVersion };
};

async function finalize(application: Application, context: ReconcileContext): Promise<Result | undefined> {
  const { client, events } = context;
  const { metadata, status } = application;
  if (!metadata.finalizers?.includes(applicationFinalizer)) return undefined;
  if (!(await stopDeployer(application, context))) return { requeueAfterMs: stoppingPollMs };
  const { objects = [] } = status;
  const own = objects.filter((member) => isEditable(member, application));
  await removeObjects({ client, resourceOf: builtinResourceOf }, application, own);
  await deleteReleaseSecrets(client, application);
  await deleteHelmRecords(client, application);
  const left = objects.filter((member) => !own.includes(member)).map(({ kind, name }) => `${kind} ${name}`);
  if (left.length > 0) {
    const message = `the controller deletes only what the role edit may delete, and leaves ${someNames(left)}`;
    events.record(application, { type: 'Warning', reason: 'ObjectsLeft', message });
  }
  // This update conflicts if the deployer has listed further objects since the application was read.
  return ignoringChanges(() =>
    client.update(Application, withoutFinalizer(application, applicationFinalizer)),
  );
}

/** Returns whether the deployer has stopped, after which it cannot recreate a deleted object. */
async function stopDeployer(application: Application, context: ReconcileContext): Promise<boolean> {
  const { client } = context;
  const { namespace } = application.metadata;
  const name = deployerName(application.metadata.name);
  const job = await client.get(Job, { namespace, name }).catch(undefinedIfNotFound);
  if (job && !isDeployerOf(job, application)) return true;
  if (job) await deleteJob(job, context);
  if (!job && !application.spec.source) return true;
  const { items } = await client.list(Task, { namespace, labelSelector: `${jobNameLabel}=${name}` });
  // A task on a lost node would hold up the deletion for as long as the node is away.
  return !job && items.every(({ status }) => status.phase !== 'Running');
}
