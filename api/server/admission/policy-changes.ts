/**
 * Checks what a MutatingAdmissionPolicy has added to an object that a controller writes. Other plugins trust the
 * controllers, because they have checked the author of the template. A policy may take its values from a tenant's
 * labels or ConfigMaps, so its changes get no such trust.
 */
import { queueLabel } from '../../kinds/jobs/job-labels.ts';
import { defaultAccount, names } from '../../kinds/names.ts';
import type { Task } from '../../kinds/resources.ts';
import { taskRequests } from '../../kinds/tasks/task-request.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { formatAmount } from '../../meta/quantity.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import { componentNames, serviceAccountUser } from '../user.ts';
import { admitAddedClasses } from './priority-use.ts';
import { admitAddedQueues } from './queue-use.ts';

/** Throws ApiError Forbidden or Invalid. The namespace's default service account needs the permissions. */
export function admitPolicyChanges(call: Call, object: AnyObject): void {
  const { beforePolicies: before, user, path, served } = call;
  if (!before || user.name !== componentNames.controllers) return;
  const asAccount = { ...call, user: serviceAccountUser(path.namespace ?? '', defaultAccount) };
  admitAddedClasses(asAccount, object, before);
  admitAddedQueues(asAccount, object, before);
  if (kindId(served.kind) === kindId(names.Task))
    refuseUncountedRequests(call, object as Task, before as Task);
}

/** A queue charges a job for its template, so a task that requests more would exceed the queue's limit unnoticed. */
function refuseUncountedRequests({ served }: Call, task: Task, before: Task): void {
  const queue = before.metadata.labels?.[queueLabel];
  if (queue === undefined) return;
  const counted = taskRequests(before.spec);
  for (const [resource, amount] of Object.entries(taskRequests(task.spec)))
    if (amount > (counted[resource] ?? 0))
      throw forbiddenWrite(served.kind, task.metadata.name, {
        why: `a mutating admission policy raises the ${resource} request to ${formatAmount(resource, amount)}, but queue ${queue} counts only the ${formatAmount(resource, counted[resource] ?? 0)} of the template; apply the policy to the workload instead of its pods`,
      });
}
