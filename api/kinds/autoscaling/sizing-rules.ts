/** What a job may say of the size of its tasks. Loads no schema. */
import type { Cause } from '../../meta/api-error.ts';
import { formatAmount, resourceAmounts } from '../../meta/quantity.ts';
import type { JobResources } from './job-sizing.ts';
import { sizedResources } from './sized-tasks.ts';

type Bounds = Pick<JobResources, 'min' | 'max'>;

const resizable: readonly string[] = sizedResources;

interface Sized {
  resources?: JobResources;
  template: {
    spec: { containers: readonly { name: string }[]; initContainers?: readonly { name: string }[] };
  };
}

export function sizingCauses({ resources, template }: Sized): Cause[] {
  if (!resources) return [];
  const { containers, initContainers = [] } = template.spec;
  const known = new Set([...containers, ...initContainers].map(({ name }) => name));
  const path = 'spec.resources';
  const own = (resources.containers ?? []).flatMap((container, index): Cause[] => {
    const at = `${path}.containers[${index}]`;
    const stranger = known.has(container.name)
      ? []
      : [{ field: `${at}.name`, message: `the template has no container ${JSON.stringify(container.name)}` }];
    // What it does not say itself holds for all.
    const effective = {
      min: { ...resources.min, ...container.min },
      max: { ...resources.max, ...container.max },
    };
    return [...stranger, ...boundsCauses(container, effective, at)];
  });
  return [...boundsCauses(resources, resources, path), ...own];
}

/** `given`: what is written at `path`; `effective`: what holds then. */
function boundsCauses(given: Bounds, effective: Bounds, path: string): Cause[] {
  const [least, most] = [resourceAmounts(effective.min), resourceAmounts(effective.max)];
  const each = (['min', 'max'] as const).flatMap((which) =>
    Object.entries(resourceAmounts(given[which])).flatMap(([name, amount]): Cause[] => {
      const field = `${path}.${which}[${name}]`;
      if (!resizable.includes(name)) return [{ field, message: 'only cpu and memory have a right size' }];
      return amount > 0 ? [] : [{ field, message: 'must be more than nothing' }];
    }),
  );
  const crossed = resizable.flatMap((name): Cause[] => {
    const [from = 0, to = Number.POSITIVE_INFINITY] = [least[name], most[name]];
    const isOwn = given.min?.[name] !== undefined || given.max?.[name] !== undefined;
    if (from <= to || !isOwn) return [];
    const which = given.min?.[name] === undefined ? 'max' : 'min';
    const relation =
      which === 'min'
        ? `must not be more than the max of ${formatAmount(name, to)}`
        : `must not be less than the min of ${formatAmount(name, from)}`;
    return [{ field: `${path}.${which}[${name}]`, message: relation }];
  });
  return [...each, ...crossed];
}

/** No container starts in less. */
const leastMemoryBytes = 1024 ** 2;

/** A bound whose unit was forgotten: tasks would be given next to no memory. `path`: where the resources stand. */
export function sizingWarnings(resources: JobResources | undefined, path: string): string[] {
  if (!resources) return [];
  const own = (resources.containers ?? []).map(({ max }, index) => ({
    max,
    at: `${path}.containers[${index}]`,
  }));
  return [{ max: resources.max, at: path }, ...own].flatMap(({ max, at }) =>
    (resourceAmounts(max)['memory'] ?? leastMemoryBytes) < leastMemoryBytes
      ? [
          `${at}.max[memory]: ${max?.['memory']} is in bytes, and no container runs in so little: write Mi or Gi`,
        ]
      : [],
  );
}
