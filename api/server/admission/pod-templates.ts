/**
 * Gives the author of a Kubernetes workload the responses that the author of a Pod with the same spec would get.
 * A controller creates the pods later, so the author would not see those responses otherwise.
 */
import { isDeepStrictEqual } from 'node:util';
import { unsupported } from '../../kinds/causes.ts';
import { names } from '../../kinds/names.ts';
import { podWarnings } from '../../kinds/pods/pod.ts';
import { forbiddenFieldCauses } from '../../kinds/pods/unsupported-fields.ts';
import { unrunnableCauses } from '../../kinds/pods/validation/runnable-spec.ts';
import { isInScope, missingAmounts } from '../../kinds/quotas/quota-usage.ts';
import type { ResourceQuota } from '../../kinds/quotas/resource-quota.ts';
import {
  reclaimedResourcesAnnotation,
  reclaimedResourcesPolicies,
} from '../../kinds/scheduling/reclaimed-resources.ts';
import type { TaskSpec } from '../../kinds/tasks/task.ts';
import { type ClaimingSpec, type PodTemplate, taskSpecOf } from '../../kinds/workloads/pod-template.ts';
import { type Cause, causeText } from '../../meta/api-error.ts';
import { valueAt } from '../../meta/field-path.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';
import { workloadSpecsOf } from './job-specs.ts';
import { applyLimitRanges } from './limit-ranges.ts';
import { resolvePriority } from './task-priority.ts';

/**
 * Checks a new or changed pod template. Throws ApiError Invalid for a field that no pod may have. Warns about
 * fields without effect, and about anything for which the namespace would reject the pods; pod-security.ts does
 * that for the namespace's security policy.
 */
export function admitPodTemplate(call: Call, workload: AnyObject, old?: AnyObject): void {
  const { served, user, warnings } = call;
  const [place] = workloadSpecsOf(kindId(served.kind), workload);
  // A controller only copies a template that was checked in another workload, such as a CronJob.
  if (!place || user.name === componentNames.controllers) return;
  const prefix = place.path.replace(/spec$/, '');
  const template = valueAt(workload, prefix) as PodTemplate;
  const before = old && (valueAt(old, prefix) as PodTemplate);
  if (isDeepStrictEqual(template, before)) return;
  const causes = addedCauses(template, before, prefix);
  if (causes.length > 0) throw invalidError(served.kind, workload.metadata.name, causes);
  const { path } = place;
  const priority = resolvePriority(call, { spec: template.spec, path, isPod: true });
  const { className: priorityClassName } = priority;
  const holder = valueAt(workload, prefix.replace(/template\.$/, '')) as ClaimingSpec;
  const spec = { hostNetwork: false, ...taskSpecOf(holder), priorityClassName } as TaskSpec;
  const obstacles = [
    ...[...unrunnableCauses(spec, path), ...priority.causes].map(causeText),
    ...namespaceObstacles(call, { ...workload, metadata: { ...workload.metadata }, spec }, path),
  ];
  warnings.push(
    ...podWarnings(template, prefix),
    ...priority.warnings,
    ...obstacles.map((obstacle) => `no pods will be created: ${obstacle}`),
  );
}

/**
 * Returns the reasons to reject a template. A field that the stored template already has is tolerated, so that
 * such a workload can still be restarted and updated.
 */
function addedCauses(template: PodTemplate, old: PodTemplate | undefined, prefix: string): Cause[] {
  const known = old ? refusalsOf(old, prefix) : [];
  return refusalsOf(template, prefix).filter((cause) => !known.some((one) => isDeepStrictEqual(one, cause)));
}

function refusalsOf({ metadata, spec }: PodTemplate, prefix: string): Cause[] {
  const causes = forbiddenFieldCauses(spec, `${prefix}spec`);
  const policy = metadata.annotations?.[reclaimedResourcesAnnotation];
  if (policy !== undefined && !reclaimedResourcesPolicies.some((known) => known === policy)) {
    const field = `${prefix}metadata.annotations[${reclaimedResourcesAnnotation}]`;
    causes.push(unsupported(field, policy, reclaimedResourcesPolicies));
  }
  return causes;
}

/** Returns why the LimitRanges and ResourceQuotas of the namespace would reject every such task. Mutates `task`. */
function namespaceObstacles(call: Call, task: AnyObject, path: string): string[] {
  const { causes, problems } = applyLimitRanges(call, task, path);
  const { namespace = '' } = task.metadata;
  const missing = [...call.backend.cache.kind(names.ResourceQuota).list({ namespace })].flatMap((cached) => {
    const quota = cached.parse<ResourceQuota>();
    const problem = isInScope(quota, names.Task, task) && missingAmounts(quota, task.spec as TaskSpec);
    return problem ? [`failed quota: ${quota.metadata.name}: ${problem}`] : [];
  });
  return [...causes.map(causeText), ...problems, ...missing];
}
