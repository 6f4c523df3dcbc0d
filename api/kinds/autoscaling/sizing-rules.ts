/**
 * Validation of a job's vertical autoscaling policy (`spec.resources`). This file imports no
 * schema, which keeps it cheap to load.
 */
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { formatAmount, resourceAmounts } from '../../meta/quantity.ts';
import { hasTaskResources, type Resources } from '../tasks/task-resources.ts';
import { sizedResources } from './apply-recommendation.ts';
import type { JobResources } from './job-sizing.ts';

type Bounds = Pick<JobResources, 'min' | 'max'>;

const resizable: readonly string[] = sizedResources;

interface Sized {
  resources?: JobResources;
  template: {
    spec: {
      containers: readonly { name: string }[];
      initContainers?: readonly { name: string }[];
      resources?: Resources;
    };
  };
}

export function sizingCauses({ resources, template }: Sized): Cause[] {
  if (!resources) return [];
  const { containers, initContainers = [] } = template.spec;
  const known = new Set([...containers, ...initContainers].map(({ name }) => name));
  const path = 'spec.resources';
  const own = (resources.containers ?? []).flatMap((container, index): Cause[] => {
    const at = `${path}.containers[${index}]`;
    const unknownContainer = known.has(container.name)
      ? []
      : [
          {
            field: `${at}.name`,
            message: `the template has no container named ${JSON.stringify(container.name)}`,
          },
        ];
    // A container's minimum and maximum requests default to the values that are set for the whole job.
    const effective = {
      min: { ...resources.min, ...container.min },
      max: { ...resources.max, ...container.max },
    };
    return [...unknownContainer, ...boundsCauses(container, effective, at)];
  });
  const mode = causeIf(
    `${path}.mode`,
    resources.mode === 'Auto' &&
      hasTaskResources(template.spec) &&
      'Auto cannot resize tasks that have task-level resources; use Recommend, or move spec.template.spec.resources to the containers',
  );
  return [...mode, ...boundsCauses(resources, resources, path), ...own];
}

/**
 * Validates the minimum and maximum requests of a vertical autoscaling policy. `given` holds the bounds that
 * the user wrote at `path`. `effective` also includes the bounds that a container inherits from the job.
 */
function boundsCauses(given: Bounds, effective: Bounds, path: string): Cause[] {
  const [least, most] = [resourceAmounts(effective.min), resourceAmounts(effective.max)];
  const each = (['min', 'max'] as const).flatMap((which) =>
    Object.entries(resourceAmounts(given[which])).flatMap(([name, amount]): Cause[] => {
      const field = `${path}.${which}[${name}]`;
      if (!resizable.includes(name))
        return [{ field, message: 'vertical autoscaling supports only cpu and memory' }];
      return amount > 0 ? [] : [{ field, message: 'must be greater than 0' }];
    }),
  );
  const crossed = resizable.flatMap((name): Cause[] => {
    const [from = 0, to = Number.POSITIVE_INFINITY] = [least[name], most[name]];
    const isOwn = given.min?.[name] !== undefined || given.max?.[name] !== undefined;
    if (from <= to || !isOwn) return [];
    const which = given.min?.[name] === undefined ? 'max' : 'min';
    const relation =
      which === 'min'
        ? `must be less than or equal to max (${formatAmount(name, to)})`
        : `must be greater than or equal to min (${formatAmount(name, from)})`;
    return [{ field: `${path}.${which}[${name}]`, message: relation }];
  });
  return [...each, ...crossed];
}
