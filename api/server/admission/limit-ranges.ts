/**
 * Applies a namespace's LimitRanges to a new task or PersistentVolumeClaim. Containers without requests or
 * limits get the defaults. Objects outside the allowed range are rejected with the same messages as in
 * Kubernetes.
 */

import { resizingPrefix, templateHashLabel } from '../../kinds/jobs/job-labels.ts';
import { names } from '../../kinds/names.ts';
import type { LimitRange, LimitRangeItem } from '../../kinds/quotas/limit-range.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { validateResources } from '../../kinds/tasks/task-container.ts';
import { qosClass } from '../../kinds/tasks/task-qos.ts';
import { taskLimits, taskRequests } from '../../kinds/tasks/task-request.ts';
import { validateTaskResources } from '../../kinds/tasks/task-resource-rules.ts';
import { defaultTaskResources } from '../../kinds/tasks/task-resources.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import {
  formatAmount,
  parseQuantity,
  type ResourceAmounts,
  type ResourceList,
  resourceAmounts,
} from '../../meta/quantity.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';

const setAnnotation = 'kubernetes.io/limit-ranger';

interface Resources {
  limits?: ResourceList;
  requests?: ResourceList;
}
type Container = Task['spec']['containers'][number];

/**
 * Sets default container requests and limits in place. Throws ApiError Forbidden if the object violates a
 * LimitRange, and Invalid if the defaults contradict what a container specifies.
 */
export function admitLimits(call: Call, object: AnyObject): void {
  const { kind } = call.served;
  if (kindId(kind) !== kindId(names.Task)) {
    refuse(call, object, claimProblems(object, itemsFor(call, object)));
    return;
  }
  const { causes, problems } = applyLimitRanges(call, object, 'spec');
  // A placeholder task runs nothing, so no limit can constrain it.
  if (causes.length > 0 && !isPlaceholder(object)) throw invalidError(kind, object.metadata.name, causes);
  refuse(call, object, problems);
}

/**
 * Throws ApiError Forbidden if an in-place resize takes a task outside the range of a LimitRange. Only the vertical
 * autoscaler is exempt, because it keeps requests within the range itself.
 */
export function admitResizeLimits(call: Call, task: AnyObject): void {
  const isFromTemplate = task.metadata.labels?.[templateHashLabel]?.startsWith(resizingPrefix);
  if (isFromTemplate || call.user.name !== componentNames.controllers)
    refuse(call, task, podProblems(task, itemsFor(call, task)));
}

/**
 * Sets the default requests and limits of a task in place. Returns the fields that the defaults make invalid, and
 * the ranges that the task violates. `path` is the field path of the task's spec.
 */
export function applyLimitRanges(
  call: Call,
  task: AnyObject,
  path: string,
): { causes: Cause[]; problems: string[] } {
  const items = itemsFor(call, task);
  if (items.length === 0) return { causes: [], problems: [] };
  const spec = task.spec as Task['spec'];
  const defaults = items.filter(({ type }) => type === 'Container');
  // A template's tasks get their task-level defaults before the containers get those of the LimitRange.
  defaultTaskResources(spec);
  const set = [
    ...spec.containers.flatMap((container) => fill(container, 'container', defaults)),
    ...(spec.initContainers ?? []).flatMap((container) => fill(container, 'init container', defaults)),
  ];
  const problems = podProblems(task, items);
  if (set.length === 0) return { causes: [], problems };
  task.metadata.annotations = {
    ...task.metadata.annotations,
    [setAnnotation]: `LimitRanger plugin set: ${set.join('; ')}`,
  };
  defaultTaskResources(spec);
  task.status = { ...task.status, qosClass: qosClass(spec) };
  const causes = (['containers', 'initContainers'] as const).flatMap((field) =>
    (spec[field] ?? []).flatMap((container, index) =>
      validateResources(container, `${path}.${field}[${index}].resources`),
    ),
  );
  return { causes: [...causes, ...validateTaskResources(spec, path)], problems };
}

function isPlaceholder({ spec }: AnyObject): boolean {
  return spec?.['reservation'] !== undefined;
}

function itemsFor({ backend }: Call, { metadata: { namespace } }: AnyObject): LimitRangeItem[] {
  const ranges = backend.cache.kind(names.LimitRange);
  if (ranges.size === 0 || namespace === undefined) return [];
  return [...ranges.list({ namespace })].flatMap((range) => range.parse<LimitRange>().spec?.limits ?? []);
}

function refuse({ served: { kind } }: Call, { metadata: { name } }: AnyObject, problems: string[]): void {
  if (problems.length === 0) return;
  const why = problems.length === 1 ? problems[0]! : `[${problems.join(', ')}]`;
  throw forbiddenWrite(kind, name, { why });
}

function podProblems(object: AnyObject, items: readonly LimitRangeItem[]): string[] {
  const { overhead: _ofRuntime, ...spec } = object.spec as Task['spec'];
  const { containers, initContainers = [] } = spec;
  const { pods: _one, ...requests } = taskRequests(spec);
  const limits = taskLimits(spec);
  return items.flatMap((item) => {
    if (item.type === 'Pod') return itemProblems(item, { requests, limits });
    if (item.type !== 'Container') return [];
    return [...containers, ...initContainers].flatMap(({ resources }) =>
      itemProblems(item, {
        requests: resourceAmounts(resources.requests),
        limits: resourceAmounts(resources.limits),
      }),
    );
  });
}

/**
 * Sets the default requests and limits on a container. Returns descriptions of what was set, such as `cpu,
 * memory request for container main`.
 */
function fill(container: Container, what: string, items: readonly LimitRangeItem[]): string[] {
  const resources: Resources = (container.resources ??= {});
  return (
    [
      ['requests', 'defaultRequest', 'request'],
      ['limits', 'default', 'limit'],
    ] as const
  ).flatMap(([part, source, word]) => {
    const defaults: ResourceList = Object.assign({}, ...items.map((item) => item[source]).reverse());
    const missing = Object.keys(defaults)
      .filter((name) => resources[part]?.[name] === undefined)
      .sort();
    if (missing.length === 0) return [];
    resources[part] = { ...defaults, ...resources[part] };
    return [`${missing.join(', ')} ${word} for ${what} ${container.name}`];
  });
}

function claimProblems({ spec = {} }: AnyObject, items: readonly LimitRangeItem[]): string[] {
  const { requests = {} } = (spec['resources'] ?? {}) as Resources;
  const asked = resourceAmounts(requests);
  return items
    .filter(({ type }) => type === 'PersistentVolumeClaim')
    .flatMap(({ min, max, type }) =>
      itemProblems(
        { type, ...(min ? { min } : {}), ...(max ? { max } : {}) },
        { requests: asked, limits: asked },
      ),
    );
}

interface RequestsAndLimits {
  requests: ResourceAmounts;
  limits: ResourceAmounts;
}

function itemProblems(
  { type, min = {}, max = {}, maxLimitRequestRatio = {} }: LimitRangeItem,
  { requests, limits }: RequestsAndLimits,
): string[] {
  const problems: string[] = [];
  const compare = (bound: 'minimum' | 'maximum', [resource, quantity]: [string, string]): void => {
    const sign = bound === 'minimum' ? 1 : -1;
    const enforced = resourceAmounts({ [resource]: quantity })[resource] ?? 0;
    const isBroken = (amount: number | undefined): amount is number =>
      amount !== undefined && sign * amount < sign * enforced;
    const usage = `${bound} ${resource} usage per ${type} is ${quantity}`;
    const [first, second] =
      bound === 'minimum' ? (['request', 'limit'] as const) : (['limit', 'request'] as const);
    const amountOf = { request: requests[resource], limit: limits[resource] };
    const broken = [first, second].find((word) => isBroken(amountOf[word]));
    if (amountOf[first] === undefined) problems.push(`${usage}.  No ${first} is specified`);
    else if (broken)
      problems.push(`${usage}, but ${broken} is ${formatAmount(resource, amountOf[broken] ?? 0)}`);
  };
  for (const entry of Object.entries(min)) compare('minimum', entry);
  for (const entry of Object.entries(max)) compare('maximum', entry);
  for (const [resource, quantity] of Object.entries(maxLimitRequestRatio)) {
    const usage = `${resource} max limit to request ratio per ${type} is ${quantity}`;
    const [request, limit] = [requests[resource], limits[resource]];
    const ratio = (limit ?? 0) / (request ?? 1);
    if (!request) problems.push(`${usage}, but no request is specified or request is 0`);
    else if (!limit) problems.push(`${usage}, but no limit is specified or limit is 0`);
    else if (ratio * 1e9 > Number(parseQuantity(quantity).nano))
      problems.push(`${usage}, but provided ratio is ${ratio.toFixed(6)}`);
  }
  return problems;
}
