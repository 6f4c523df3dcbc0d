/** Creates the suspended copy of a job in its chosen member. */
import { defaultAccount } from '../../../api/kinds/names.ts';
import {
  BatchJob,
  ConfigMap,
  type Job,
  PersistentVolumeClaim,
  type Resource,
  Secret,
  ServiceAccount,
} from '../../../api/kinds/resources.ts';
import { taskReferences } from '../../../api/kinds/tasks/task-references.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { controllerOf, type KubeObject } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { messageOf } from '../../../lib/errors.ts';
import { found } from '../../found.ts';
import { isApiRejection } from '../../ignoring-changes.ts';
import type { Member } from '../members/member.ts';
import { admittedTask, withAdmittedValues } from './admission.ts';
import { attemptId, type Copy, copyResource, draftCopy, isOfBatchJob, preparedFor } from './copy.ts';

/** Returns the copy, or the reason why the member cannot take the job. */
export async function prepareCopy(job: Job, member: Member, hub: Client): Promise<Copy | string> {
  const { namespace, name } = job.metadata;
  const owner = isOfBatchJob(job)
    ? await hub.get(BatchJob, { namespace, name: controllerOf(job)!.name })
    : undefined;
  if (owner && owner.metadata.uid !== controllerOf(job)?.uid)
    throw new ApiError('Conflict', `the owner of job ${name} was deleted`);
  const task = await admittedTask(job, hub).catch((error: unknown) => {
    if (!isApiRejection(error)) throw error;
    return `the hub refuses the job's tasks: ${messageOf(error)}`;
  });
  if (typeof task === 'string') return task;
  const draft = withAdmittedValues(draftCopy(job, owner, member.labels), task);
  try {
    for (const [resource, name] of requiredObjects(job))
      if (!(await found(() => member.client.get(resource, { namespace, name }))))
        return `${resource.kind} "${name}" not found`;
    return await member.client.create(copyResource(job), draft, { fieldValidation: 'Strict' });
  } catch (error) {
    // Any failure lets the job try another member. If the copy was created nevertheless, it never starts.
    if (!hasReason(error, 'AlreadyExists')) return messageOf(error);
  }
  const existing = await member.client.get(copyResource(job), { namespace, name });
  return preparedFor(existing) === attemptId(job) ? existing : `another job named "${name}" exists`;
}

function requiredObjects({ spec: { template } }: Job): [Resource<KubeObject>, string][] {
  const spec: typeof template.spec = JSON.parse(JSON.stringify(template.spec), (_key, value) =>
    value?.optional === true ? undefined : value,
  );
  const { configMaps, secrets } = taskReferences(spec);
  const { serviceAccountName = defaultAccount, volumes = [] } = spec;
  const all = (resource: Resource<KubeObject>, names: Iterable<string>): [Resource<KubeObject>, string][] =>
    Array.from(names, (name) => [resource, name]);
  return [
    ...all(ConfigMap, configMaps),
    ...all(Secret, secrets),
    ...all(
      PersistentVolumeClaim,
      volumes.flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []),
    ),
    ...all(ServiceAccount, serviceAccountName === defaultAccount ? [] : [serviceAccountName]),
  ];
}
