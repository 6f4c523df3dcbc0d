/**
 * Applies a RuntimeClass to a new task: its handler, overhead, node selector and tolerations. A task that names no
 * class gets the one that its namespace requires; namespace-policy.ts rejects any other.
 *
 * Invariant: a task has `spec.runtimeHandler` exactly if it has a class, and neither changes afterwards.
 */
import { isDeepStrictEqual } from 'node:util';
import { forbidden } from '../../kinds/causes.ts';
import { runtimeClassLabel } from '../../kinds/jobs/job-labels.ts';
import { names } from '../../kinds/names.ts';
import { unpublishLeaderPort } from '../../kinds/tasks/membership.ts';
import { sandboxCauses } from '../../kinds/tasks/sandbox-restrictions.ts';
import { sandboxOf } from '../../kinds/tasks/sandboxes.ts';
import type { TaskSpec } from '../../kinds/tasks/task.ts';
import { validateOverhead } from '../../kinds/tasks/task-spec.ts';
import { type RuntimeClass, runtimeClassCauses, tolerationsOf } from '../../kinds/workloads/runtime-class.ts';
import { ApiError, type Cause, causeText } from '../../meta/api-error.ts';
import { type AnyObject, keyOf } from '../../meta/object-meta.ts';
import { resourceAmounts } from '../../meta/quantity.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';
import { type TaskSpecLocation, taskSpecsOf, workloadSpecsOf } from './job-specs.ts';
import { applyLimitRanges } from './limit-ranges.ts';
import { policyLabelsOf } from './namespace-policy.ts';

/** Applies the RuntimeClass to a new task. Throws ApiError Forbidden. */
export function admitRuntimeClass(call: Call, task: AnyObject): void {
  const spec = task.spec as TaskSpec;
  const { runtimeClass, causes, warnings = [] } = resolveClass(call, task, { spec, path: 'spec' });
  if (runtimeClass) causes.push(...queueCauses(call, task, runtimeClass));
  if (causes.length > 0) throw forbiddenError(call, task, causes);
  if (!runtimeClass) return;
  applyClass(spec, runtimeClass);
  call.warnings.push(...warnings);
}

/** Returns the handler of an existing task. The object of a request may be a Pod, which has no such field. */
export function storedHandler({ backend }: Call, task: AnyObject): string | undefined {
  const stored = backend.cache.kind(names.Task).get(keyOf(task))?.parse().spec as TaskSpec | undefined;
  return stored?.runtimeHandler;
}

/** Throws ApiError Invalid if the runtime of the task cannot run a new ephemeral container. */
export function admitDebugContainers(call: Call, task: AnyObject): void {
  const causes = unsupportedFields(storedHandler(call, task), { spec: task.spec as TaskSpec, path: 'spec' });
  if (causes.length > 0) throw invalidError(call.served.kind, task.metadata.name, causes);
}

/** Warns about a template's RuntimeClass. Nothing is rejected, because the class may be created later. */
export function warnOfRuntimeClass(call: Call, object: AnyObject): void {
  if (call.user.name === componentNames.controllers) return;
  const kind = kindId(call.served.kind);
  const workloads = workloadSpecsOf(kind, object);
  const outcome = `no ${workloads.length > 0 ? 'pods' : 'tasks'} will be created`;
  for (const place of [...taskSpecsOf(kind, object), ...workloads]) {
    const { causes, warnings = [] } = resolveClass(call, object, place);
    call.warnings.push(...causes.map((cause) => `${outcome}: ${causeText(cause)}`));
    call.warnings.push(...warnings);
  }
}

/** Finds the class of a spec, and the reasons why a task with that spec cannot be created. */
function resolveClass(
  call: Call,
  object: AnyObject,
  { spec, path }: TaskSpecLocation,
): { runtimeClass?: RuntimeClass; causes: Cause[]; warnings?: string[] } {
  const {
    backend: { cache },
    served,
  } = call;
  const { namespace = '' } = object.metadata;
  const required = cache.kind(names.Namespace).get(namespace)?.fact(policyLabelsOf)[runtimeClassLabel];
  // The placeholder task of a Reservation never runs, so it does not get the namespace's required class.
  const name = spec.runtimeClassName || (spec.reservation === undefined ? required : undefined);
  if (name === undefined) {
    // In Kubernetes' kinds, an overhead without a class gets a warning and does not reach the task.
    const field = spec.runtimeHandler !== undefined ? 'runtimeHandler' : spec.overhead && 'overhead';
    const isRefused = field && served.kind.group === names.Task.group;
    return { causes: isRefused ? [forbidden(`${path}.${field}`, 'requires runtimeClassName')] : [] };
  }
  const classes = cache.kind(names.RuntimeClass);
  const runtimeClass = classes.get(name)?.parse<RuntimeClass>();
  const [invalid] = runtimeClass ? runtimeClassCauses(runtimeClass) : [];
  if (runtimeClass && !invalid) {
    const sandbox = sandboxOf(runtimeClass.handler);
    const limited = sandbox ? withDefaultLimits(call, object, spec) : spec;
    const warnings = sandbox?.warnings(limited, path) ?? [];
    return { runtimeClass, causes: conflicts({ spec: limited, path }, runtimeClass), warnings };
  }
  const problem = invalid
    ? `is invalid: ${causeText(invalid)}`
    : `not found; available classes: ${classes.keys.join(', ') || 'none'}`;
  const origin = name === required ? `; the namespace's label ${runtimeClassLabel} requires it` : '';
  const message = `RuntimeClass ${JSON.stringify(name)} ${problem}${origin}`;
  return { causes: [{ field: `${path}.runtimeClassName`, message }] };
}

/** A sandbox's size depends on the limits that the namespace's LimitRanges add in a later step of admission. */
function withDefaultLimits(call: Call, object: AnyObject, spec: TaskSpec): TaskSpec {
  const copy = structuredClone(spec);
  applyLimitRanges(call, { ...object, metadata: { ...object.metadata }, spec: copy }, 'spec');
  return copy;
}

function conflicts({ spec, path }: TaskSpecLocation, runtimeClass: RuntimeClass): Cause[] {
  const { metadata, handler, overhead: { podFixed = {} } = {}, scheduling } = runtimeClass;
  const causes = unsupportedFields(handler, { spec, path });
  const differs = (field: string, value: unknown): void => {
    const message = `must be unset or ${JSON.stringify(value)}, as in RuntimeClass "${metadata.name}"`;
    causes.push({ field: `${path}.${field}`, message });
  };
  if ((spec.runtimeHandler ?? handler) !== handler) differs('runtimeHandler', handler);
  if (hasOverhead(spec) && !isOverheadOf(runtimeClass, spec)) differs('overhead', podFixed);
  for (const [key, value] of Object.entries(scheduling?.nodeSelector ?? {}))
    if ((spec.nodeSelector?.[key] ?? value) !== value) differs(`nodeSelector[${key}]`, value);
  if (spec.executor)
    causes.push(
      forbidden(`${path}.executor`, 'a task that a Mesos executor runs cannot have a RuntimeClass'),
    );
  return causes;
}

function unsupportedFields(handler: string | undefined, { spec, path }: TaskSpecLocation): Cause[] {
  const sandbox = sandboxOf(handler);
  return sandbox ? sandboxCauses(sandbox, spec, path) : [];
}

const hasOverhead = ({ overhead = {} }: TaskSpec): boolean => Object.keys(overhead).length > 0;

function isOverheadOf({ overhead }: RuntimeClass, spec: TaskSpec): boolean {
  if (validateOverhead(spec.overhead, '').length > 0) return false;
  return isDeepStrictEqual(resourceAmounts(spec.overhead), resourceAmounts(overhead?.podFixed));
}

/** Refuses a queued job's task if its template lacks the overhead, because the queue counts only the template. */
function queueCauses({ backend }: Call, task: AnyObject, runtimeClass: RuntimeClass): Cause[] {
  const spec = task.spec as TaskSpec;
  if (spec.job === undefined || isOverheadOf(runtimeClass, spec)) return [];
  const queue = backend.cache.kind(names.Job).get(`${task.metadata.namespace}/${spec.job}`)?.fact(queueOfJob);
  if (queue === undefined) return [];
  const { metadata, overhead: { podFixed = {} } = {} } = runtimeClass;
  const message = `queue ${queue} must count the overhead; set runtimeClassName: ${metadata.name} and overhead: ${JSON.stringify(podFixed)} in the template`;
  return [{ field: 'spec.overhead', message }];
}

const queueOfJob = ({ spec }: AnyObject): unknown => spec?.['queue'];

function applyClass(spec: TaskSpec, runtimeClass: RuntimeClass): void {
  const { metadata, handler, overhead, scheduling } = runtimeClass;
  spec.runtimeClassName = metadata.name;
  spec.runtimeHandler = handler;
  if (overhead?.podFixed) spec.overhead = overhead.podFixed;
  if (scheduling?.nodeSelector) spec.nodeSelector = { ...spec.nodeSelector, ...scheduling.nodeSelector };
  const { tolerations = [] } = spec;
  const added = tolerationsOf(runtimeClass).filter(
    (one) => !tolerations.some((own) => isDeepStrictEqual(own, one)),
  );
  if (added.length > 0) spec.tolerations = [...tolerations, ...added];
  if (!sandboxOf(handler)) return;
  spec.hostNetwork = false;
  if (spec.distributed) unpublishLeaderPort(spec);
}

function forbiddenError(
  { served: { kind } }: Call,
  { metadata: { name } }: AnyObject,
  causes: Cause[],
): ApiError {
  const message = `${kind.plural} ${JSON.stringify(name)} is forbidden: ${causes.map(causeText).join('; ')}`;
  return new ApiError('Forbidden', message, { group: kind.group, kind: kind.plural, name, causes });
}
