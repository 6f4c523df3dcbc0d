/**
 * Task-level resources: `spec.resources`, which Kubernetes calls Pod-level resources (KEP-2837). They are requests and
 * limits that all containers of a task share. task-request.ts computes a task's totals. Loads no schema.
 */
import { formatQuantity, parseQuantity, type Quantity, type ResourceList } from '../../meta/quantity.ts';

export type ResourcePart = 'requests' | 'limits';
export type Resources = Partial<Record<ResourcePart, ResourceList>>;

interface SizedContainer {
  resources: Resources;
  restartPolicy?: string;
}

/** The fields of a task, a Pod or a template that determine its requests and limits. */
export interface SizedSpec {
  containers: readonly SizedContainer[];
  initContainers?: readonly SizedContainer[] | undefined;
  resources?: Resources | undefined;
  overhead?: ResourceList | undefined;
}

export const isHugePages = (name: string): boolean => name.startsWith('hugepages-');

/** Whether `spec.resources` may name the resource. */
export const isTaskLevelResource = (name: string): boolean =>
  name === 'cpu' || name === 'memory' || isHugePages(name);

/** Whether the spec has a task-level request or limit. Charts often write `resources: {}`, which has none. */
export function hasTaskResources({ resources }: Pick<SizedSpec, 'resources'>): boolean {
  return !!resources && Object.keys({ ...resources.requests, ...resources.limits }).length > 0;
}

/** A limit of 0 means that there is no limit. */
function limitIn(resources: Resources | undefined, name: string): string | undefined {
  const limit = resources?.limits?.[name];
  return limit !== undefined && parseQuantity(limit).nano > 0n ? limit : undefined;
}

export interface EffectiveLimit {
  amount: string;
  /** Whether this is the task's limit, against which the usage of all its containers counts. */
  isShared: boolean;
}

/** Returns the limit that applies to a container: its own, or the task's if it has none or a higher one. */
export function effectiveLimit(
  spec: Pick<SizedSpec, 'resources'>,
  container: Partial<Pick<SizedContainer, 'resources'>> | undefined,
  name: string,
): EffectiveLimit | undefined {
  const [own, shared] = [limitIn(container?.resources, name), limitIn(spec.resources, name)];
  if (shared !== undefined && (own === undefined || parseQuantity(own).nano >= parseQuantity(shared).nano))
    return { amount: shared, isShared: true };
  return own === undefined ? undefined : { amount: own, isShared: false };
}

/**
 * Fills in the task-level amounts that Kubernetes derives. If the task has any limit, a missing request becomes the
 * containers' total or, if they request none, the limit. The containers must have their defaults. Mutates `spec`.
 */
export function defaultTaskResources(spec: SizedSpec): void {
  const { resources } = spec;
  if (!resources || !hasTaskResources(spec)) return;
  const picked = (list: ResourceList, applies: (name: string) => boolean): ResourceList =>
    Object.fromEntries(Object.entries(list).filter(([name]) => applies(name)));
  const { requests = {} } = resources;
  const pages = picked(containerQuantities(spec, 'limits'), (name) => isHugePages(name) && !requests[name]);
  const limits = { ...pages, ...resources.limits };
  if (Object.keys(limits).length === 0) return;
  resources.limits = limits;
  resources.requests = {
    ...picked(limits, isTaskLevelResource),
    // A request for huge pages must equal its limit.
    ...picked(containerQuantities(spec, 'requests'), (name) => name === 'cpu' || name === 'memory'),
    ...requests,
  };
}

/**
 * Returns the containers' totals as the exact quantities that Kubernetes writes into defaults and messages. For
 * accounting, use the numbers of `taskRequests` and `taskLimits`.
 */
export function containerQuantities(spec: SizedSpec, part: ResourcePart): ResourceList {
  const [running, peak] = [new Map<string, Quantity>(), new Map<string, Quantity>()];
  for (const container of [...(spec.initContainers ?? []), ...spec.containers]) {
    const keepsRunning = container.restartPolicy === 'Always' || spec.containers.includes(container);
    for (const [name, amount] of Object.entries(container.resources[part] ?? {})) {
      const [own, before] = [parseQuantity(amount), running.get(name)];
      const sum = { family: (before ?? own).family, nano: own.nano + (before?.nano ?? 0n) };
      if (keepsRunning) running.set(name, sum);
      if (sum.nano >= (peak.get(name) ?? sum).nano) peak.set(name, sum);
    }
  }
  return Object.fromEntries([...peak].map(([name, amount]) => [name, formatQuantity(amount)]));
}
