/**
 * Computes the resources of a job's tasks when vertical autoscaling is in Auto mode. Tasks keep the requests
 * of the template unless those are too low or too high. The template and its hash are never modified. Clients
 * can use this file without loading the Job schema.
 *
 *   request within the recommended bounds  ──▶ unchanged
 *   request outside the bounds             ──▶ the recommended target; the limit keeps its ratio to the request
 */
import { getOrCreate } from '../../../lib/maps.ts';
import {
  canonicalQuantity,
  formatAmount,
  type ResourceAmounts,
  type ResourceList,
  resourceAmounts,
} from '../../meta/quantity.ts';
import type { Container } from '../tasks/task-container.ts';
import { hasTaskResources } from '../tasks/task-resources.ts';
import type { ContainerRecommendation, JobResources, Recommendation } from './job-sizing.ts';

type Resources = Container['resources'];

interface ContainerLists {
  containers: Container[];
  initContainers?: Container[];
  resources?: Resources | undefined;
}

interface Sized {
  spec: { resources?: JobResources };
  status: { recommendation?: Recommendation };
}

export const sizedResources = ['cpu', 'memory'] as const;
export type SizedResource = (typeof sizedResources)[number];

/**
 * When the vertical autoscaler changes a container's resource request, it scales the limit in proportion. The
 * new limit is rounded up to a multiple of the step given here (1 MiB for memory). A limit that equals the
 * request is not rounded.
 */
const limitSteps: Record<string, number> = { memory: 1024 ** 2 };

/**
 * Returns the job's vertical autoscaling policy. Normally the user sets it in `spec.resources`.
 *
 * For a job that runs a Kubernetes workload, such as a Deployment, the user annotates the workload instead.
 * The vertical autoscaler copies that annotation to the job's `status.recommendation.resources`. Despite its
 * name, that field holds the policy, not recommended amounts.
 */
export function sizingPolicy({ spec, status }: Sized): JobResources | undefined {
  return spec.resources ?? status.recommendation?.resources;
}

/**
 * Returns whether recommendations are applied to the job's tasks (Auto mode). If `container` is given, also
 * checks that this container has not opted out.
 */
export function isAutoSized(job: Sized, container?: string): boolean {
  const resources = sizingPolicy(job);
  const own = resources?.containers?.find(({ name }) => name === container);
  return resources?.mode === 'Auto' && own?.mode !== 'Off';
}

/**
 * Returns the minimum and maximum requests that the vertical autoscaling policy allows for a container.
 * Bounds set for this container override the bounds set for the whole job.
 */
export function requestBounds(
  resources: JobResources | undefined,
  container: string,
): Record<'min' | 'max', ResourceAmounts> {
  const own = resources?.containers?.find(({ name }) => name === container);
  return {
    min: resourceAmounts({ ...resources?.min, ...own?.min }),
    max: resourceAmounts({ ...resources?.max, ...own?.max }),
  };
}

/**
 * Applies the vertical autoscaler's current recommendations for the job to a task spec, and returns the
 * result. Returns the original spec object if nothing changes.
 */
export function sizedSpec<S extends ContainerLists>(job: Sized, spec: S): S {
  if (!job.status.recommendation || !isAutoSized(job)) return spec;
  return withSizes(spec, (container) => requestOverrides(job, container));
}

/**
 * Returns the spec with the requests from `sizes` applied to each container. Limits keep their ratio to the
 * requests. A spec with task-level resources stays as it is, because larger containers might not fit into them.
 */
export function withSizes<S extends ContainerLists>(
  spec: S,
  sizes: (container: Container) => ResourceAmounts,
): S {
  if (hasTaskResources(spec)) return spec;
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

/** Caches parsed quantities, because every task of a job is compared with the same recommendation. */
const parsed = new WeakMap<ContainerRecommendation, Amounts>();

function amountsOf(recommended: ContainerRecommendation): Amounts {
  return getOrCreate(parsed, recommended, () => ({
    target: resourceAmounts(recommended.target),
    least: resourceAmounts(recommended.lowerBound),
    most: resourceAmounts(recommended.upperBound),
  }));
}

/**
 * Returns the new requests that the vertical autoscaler sets for a container. A resource is omitted if its
 * current request is within the recommended bounds, or if the autoscaler must not change it.
 */
export function requestOverrides(
  job: Sized,
  { name, resources }: Pick<Container, 'name' | 'resources'>,
): ResourceAmounts {
  const { containers = [], scaledBy = [] } = job.status.recommendation ?? {};
  const recommended = containers.find((container) => container.name === name);
  if (!recommended || !isAutoSized(job, name)) return {};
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
