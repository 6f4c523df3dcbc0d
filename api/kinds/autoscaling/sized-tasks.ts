/**
 * What a job's tasks get in mode Auto: the resources of its template, or the recommended ones where those are too small or
 * wasteful. The template itself stays as its author wrote it, and so does its hash. For clients that do not load the schema.
 *
 *   between the bounds of the recommendation ──▶ as it is
 *   outside of them                          ──▶ the target; limits keep their ratio to the requests
 */
import {
  canonicalQuantity,
  formatAmount,
  type ResourceAmounts,
  type ResourceList,
  resourceAmounts,
} from '../../meta/quantity.ts';
import type { Container } from '../tasks/task-container.ts';
import type { ContainerRecommendation, JobResources, Recommendation } from './job-sizing.ts';

type Resources = Container['resources'];

interface Parts {
  containers: Container[];
  initContainers?: Container[];
}

interface Sized {
  spec: { resources?: JobResources };
  status: { recommendation?: Recommendation };
}

export const sizedResources = ['cpu', 'memory'] as const;
export type SizedResource = (typeof sizedResources)[number];

/** Limits that are no requests are told in these. */
const limitSteps: Record<string, number> = { memory: 1024 ** 2 };

/** What the job allows; that of a workload of Kubernetes says so in an annotation. */
export function sizingOf({ spec, status }: Sized): JobResources | undefined {
  return spec.resources ?? status.recommendation?.resources;
}

/** Whether the job's tasks are given what is recommended; `container`: whether this one is. */
export function isSizedByUse(job: Sized, container?: string): boolean {
  const resources = sizingOf(job);
  const own = resources?.containers?.find(({ name }) => name === container);
  return resources?.mode === 'Auto' && own?.mode !== 'Off';
}

/** What these allow the container to request. */
export function boundsOf(
  resources: JobResources | undefined,
  container: string,
): Record<'min' | 'max', ResourceAmounts> {
  const own = resources?.containers?.find(({ name }) => name === container);
  return {
    min: resourceAmounts({ ...resources?.min, ...own?.min }),
    max: resourceAmounts({ ...resources?.max, ...own?.max }),
  };
}

/** The spec of tasks as the job wants them now; the same object when it changes nothing. */
export function sizedSpec<S extends Parts>(job: Sized, spec: S): S {
  if (!job.status.recommendation || !isSizedByUse(job)) return spec;
  return withSizes(spec, (container) => sizesOf(job, container));
}

/** The spec with other requests for some containers, and limits in the same ratio to them as before. */
export function withSizes<S extends Parts>(spec: S, sizes: (container: Container) => ResourceAmounts): S {
  const take = <C extends Container>(container: C): C => {
    const resources = resized(container.resources, sizes(container));
    return resources === container.resources ? container : { ...container, resources };
  };
  const containers = spec.containers.map(take);
  const initContainers = spec.initContainers?.map(take);
  const isSame =
    containers.every((container, at) => container === spec.containers[at]) &&
    (initContainers ?? []).every((container, at) => container === spec.initContainers?.[at]);
  return isSame ? spec : { ...spec, containers, ...(initContainers ? { initContainers } : {}) };
}

interface Amounts {
  target: ResourceAmounts;
  least: ResourceAmounts;
  most: ResourceAmounts;
}

/** Each of a job's tasks is compared with the same recommendation. */
const parsed = new WeakMap<ContainerRecommendation, Amounts>();

function amountsOf(recommended: ContainerRecommendation): Amounts {
  const known = parsed.get(recommended);
  if (known) return known;
  const amounts = {
    target: resourceAmounts(recommended.target),
    least: resourceAmounts(recommended.lowerBound),
    most: resourceAmounts(recommended.upperBound),
  };
  parsed.set(recommended, amounts);
  return amounts;
}

/** What the job changes of the requests of this container; nothing where they are right, or not its to change. */
export function sizesOf(
  job: Sized,
  { name, resources }: Pick<Container, 'name' | 'resources'>,
): ResourceAmounts {
  const { containers = [], scaledBy = [] } = job.status.recommendation ?? {};
  const recommended = containers.find((container) => container.name === name);
  if (!recommended || !isSizedByUse(job, name)) return {};
  const { target, least, most } = amountsOf(recommended);
  const now = resourceAmounts(resources.requests);
  const sizes: ResourceAmounts = {};
  for (const resource of sizedResources) {
    const [wanted, has = 0] = [target[resource], now[resource]];
    if (wanted === undefined || scaledBy.includes(resource)) continue;
    const isFitting = has >= (least[resource] ?? 0) && has <= (most[resource] ?? 0);
    if (!isFitting) sizes[resource] = wanted;
  }
  return sizes;
}

function resized(resources: Resources, sizes: ResourceAmounts): Resources {
  if (Object.keys(sizes).length === 0) return resources;
  const [requests, limits] = [resourceAmounts(resources.requests), resourceAmounts(resources.limits)];
  const next = { requests: { ...resources.requests }, limits: { ...resources.limits } };
  for (const [name, amount] of Object.entries(sizes)) {
    next.requests[name] = quantityOf(name, amount);
    const [limit, request] = [limits[name], requests[name]];
    if (limit === undefined) continue;
    const step = limitSteps[name] ?? 1;
    const isSame = limit === request || !request;
    next.limits[name] = quantityOf(
      name,
      isSame ? amount : Math.ceil((amount * limit) / request / step) * step,
    );
  }
  return { ...resources, requests: next.requests, ...(resources.limits ? { limits: next.limits } : {}) };
}

function quantityOf(name: string, amount: number): ResourceList[string] {
  return canonicalQuantity(formatAmount(name, amount));
}
