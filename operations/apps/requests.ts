/** Asks the deployer of an application for a sync or a rollback, and follows what it does. */
import { randomUUID } from 'node:crypto';
import { deployerName, requestAnnotation } from '../../api/kinds/applications/application-names.ts';
import { conditionTypes } from '../../api/kinds/applications/application-state.ts';
import { jobHealth } from '../../api/kinds/jobs/job-health.ts';
import { Application, Job } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { isProblem } from '../../api/meta/health.ts';
import { repeat } from '../../lib/poll.ts';
import { waitForObject } from '../objects/object-wait.ts';
import { type AppAccess, readApplication } from './app-access.ts';

export interface Wait {
  timeoutMs: number;
}

const deployerCheckMs = 5000;

/** Returns the request's text. `action` is `sync`, `rollback/NUMBER` or `delete`. */
export async function sendRequest({ client, namespace, name }: AppAccess, action: string): Promise<string> {
  const request = `${action}/${randomUUID().slice(0, 8)}`;
  const body = { metadata: { annotations: { [requestAnnotation]: request } } };
  await client.patch(Application, { namespace, name }, { type: 'merge', body });
  return request;
}

/** Returns the request's text. Throws ApiError Conflict if the application has no deployer to fulfil it. */
export async function requestSync(access: AppAccess): Promise<string> {
  if ((await readApplication(access)).spec.source) return sendRequest(access, 'sync');
  throw new ApiError(
    'Conflict',
    `application/${access.name} does not follow Git; deploy it with 'gantry apply'`,
  );
}

/** Returns the application once the deployer has fulfilled the request. Throws ApiError with the reason if it could not. */
export async function waitForRequest(
  access: AppAccess,
  request: string,
  { timeoutMs }: Wait,
): Promise<Application> {
  const { client, namespace, name, clock, onProgress } = access;
  const shown = new Set<string>();
  const show = (text: string | undefined): void => {
    if (text === undefined || shown.has(text)) return;
    shown.add(text);
    onProgress(text);
  };
  const isDone = (application: Application | undefined): boolean => {
    if (!application) throw new ApiError('NotFound', `application/${name} was deleted`);
    const { metadata, status } = application;
    const newest = metadata.annotations?.[requestAnnotation];
    // A later sync serves an earlier one too.
    if (newest !== request && ![newest, request].every((text) => text?.startsWith('sync/')))
      throw new ApiError('Conflict', `another request to application/${name} has replaced this one`);
    const [deployer, source, released] = [
      conditionTypes.deployer,
      conditionTypes.source,
      conditionTypes.released,
    ].map((type) => conditionOf(status.conditions, type));
    show(status.progress);
    const isAccepted = status.acceptedRequest === newest;
    const failed = [
      deployer,
      ...(isAccepted ? [request.startsWith('sync/') ? source : undefined, released] : []),
    ].find((condition) => condition?.status === 'False');
    if (failed) throw new ApiError('Conflict', failed.message ?? '');
    return isAccepted && released?.status === 'True';
  };
  const ended = new AbortController();
  const signal = AbortSignal.any([access.signal, ended.signal]);
  const showDeployer = async (): Promise<void> => {
    const job = await client.get(Job, { namespace, name: deployerName(name) }).catch(undefinedIf('NotFound'));
    const health = job && jobHealth(job);
    if (health && isProblem(health)) show(`waiting for job/${deployerName(name)}: ${health.message}`);
  };
  // The wait does not depend on this report, so its errors are ignored.
  repeat(showDeployer, { clock, intervalMs: deployerCheckMs, signal }).catch(() => {});
  const options = { clock, signal, timeoutMs, waitingFor: `application/${name}, whose deployer continues` };
  const target = { resource: Application, key: { namespace, name } };
  return (await waitForObject(client, target, isDone, options).finally(() => ended.abort()))!;
}

/**
 * Asks the deployer to run the hooks for the deletion, and then to delete the application. Throws ApiError if a hook fails.
 * Returns false if the deployer is too old for such a request.
 */
export async function deleteWithHooks(
  access: AppAccess,
  { metadata }: Application,
  { timeoutMs }: Wait,
): Promise<boolean> {
  const { client, clock, signal, onProgress } = access;
  const request = await sendRequest(access, 'delete');
  let shown: string | undefined;
  const isOver = (found: Application | undefined): boolean => {
    const { progress = shown, acceptedRequest } = found?.status ?? {};
    if (progress !== shown) onProgress(progress!);
    shown = progress;
    return !found || found.metadata.deletionTimestamp !== undefined || acceptedRequest === request;
  };
  const advice = `to skip the hooks, run 'kubectl delete application ${metadata.name} -n ${metadata.namespace}'`;
  const waitingFor = `the deletion hooks of application/${metadata.name}, whose deployer continues; ${advice}`;
  const found = await waitForObject(client, { resource: Application, key: metadata }, isOver, {
    clock,
    signal,
    timeoutMs,
    waitingFor,
  });
  if (!found || found.metadata.deletionTimestamp !== undefined) return true;
  const last = found.status.releases?.at(-1);
  if (last?.phase !== 'Rejected' || last.commit !== undefined) return false;
  throw new ApiError(
    'Conflict',
    `application/${metadata.name} was not deleted: ${last.message}\nCorrect the hook, or ${advice}.`,
  );
}
