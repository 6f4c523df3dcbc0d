/** Creates the suspended copy of a job in its chosen member. */
import { defaultAccount } from '../../../api/kinds/names.ts';
import {
  BatchJob,
  ConfigMap,
  type Job,
  PersistentVolumeClaim,
  Pod,
  type Resource,
  RuntimeClass,
  Secret,
  ServiceAccount,
  Task,
} from '../../../api/kinds/resources.ts';
import { taskReferences } from '../../../api/kinds/tasks/task-references.ts';
import { referencedNames } from '../../../api/kinds/tasks/volume-references.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { controllerOf, type KubeObject } from '../../../api/meta/object-meta.ts';
import type { Client, Draft } from '../../../client/client.ts';
import { messageOf } from '../../../lib/errors.ts';
import { isApiRejection } from '../../toolkit/ignoring-changes.ts';
import { admittedTemplate } from '../admitted-template.ts';
import type { Member } from '../members/member.ts';
import { attemptId, type Copy, copyResource, draftCopy, isOfBatchJob, preparedFor } from './copy.ts';

/** Returns the copy, or the reason why the member cannot take the job. */
export async function prepareCopy(job: Job, member: Member, hub: Client): Promise<Copy | string> {
  const { namespace, name } = job.metadata;
  const owner = isOfBatchJob(job)
    ? await hub.get(BatchJob, { namespace, name: controllerOf(job)!.name })
    : undefined;
  if (owner && owner.metadata.uid !== controllerOf(job)?.uid)
    throw new ApiError('Conflict', `the owner of job ${name} was deleted`);
  const draft = await admittedCopy(draftCopy(job, owner, member.labels), owner ? Pod : Task, hub);
  if (typeof draft === 'string') return draft;
  try {
    for (const [resource, name] of requiredObjects(draft as Job))
      if (!(await member.client.get(resource, { namespace, name }).catch(undefinedIfNotFound)))
        return `${resource.kind} "${name}" not found`;
    return await member.client.create(copyResource(job), draft, { fieldValidation: 'Strict' });
  } catch (error) {
    // Any failure lets the job try another member. If the copy was created nevertheless, it never starts.
    if (!hasReason(error, 'AlreadyExists')) return messageOf(error);
  }
  const existing = await member.client.get(copyResource(job), { namespace, name });
  return preparedFor(existing) === attemptId(job) ? existing : `another job named "${name}" exists`;
}

/** Checks the copy rather than the job, because the template of a batch/v1 owner can differ from the job's. */
async function admittedCopy(
  copy: Draft<Copy>,
  resource: Resource<Pod | Task>,
  hub: Client,
): Promise<Draft<Copy> | string> {
  try {
    const template = await admittedTemplate(hub, resource, copy as Job);
    return { ...copy, spec: { ...copy.spec, template } } as Draft<Copy>;
  } catch (error) {
    // A webhook that is down causes an InternalError.
    if (!isApiRejection(error) && !hasReason(error, 'InternalError')) throw error;
    return `the hub refuses the job's tasks: ${messageOf(error)}`;
  }
}

function requiredObjects({ spec: { template } }: Job): [Resource<KubeObject>, string][] {
  const spec: typeof template.spec = JSON.parse(JSON.stringify(template.spec), (_key, value) =>
    value?.optional === true ? undefined : value,
  );
  const { configMaps, secrets } = taskReferences(spec);
  const { serviceAccountName = defaultAccount, runtimeClassName } = spec;
  const all = (resource: Resource<KubeObject>, names: Iterable<string>): [Resource<KubeObject>, string][] =>
    Array.from(names, (name) => [resource, name]);
  return [
    ...all(ConfigMap, configMaps),
    ...all(Secret, secrets),
    ...all(PersistentVolumeClaim, referencedNames(spec, 'PersistentVolumeClaim')),
    ...all(ServiceAccount, serviceAccountName === defaultAccount ? [] : [serviceAccountName]),
    ...all(RuntimeClass, runtimeClassName ? [runtimeClassName] : []),
  ];
}
