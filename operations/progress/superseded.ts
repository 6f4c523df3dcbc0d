/** Detects that another change has replaced the version whose rollout a command follows. */
import type { Container } from '../../api/kinds/tasks/task-container.ts';
import { valueAt } from '../../api/meta/field-path.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { sameJson } from '../../lib/json.ts';

const containersOf = (workload: AnyObject): Container[] =>
  (valueAt(workload, 'spec.template.spec.containers') as Container[] | undefined) ?? [];

/**
 * Returns the name of a container that no longer has the image, command or variables that were applied. Other fields
 * and additional variables do not count, because autoscalers and operators change them during a normal rollout.
 */
export function supersededContainer(applied: AnyObject, live: AnyObject): string | undefined {
  const programOf = ({ image = '', command = [], args = [] }: Container) => [image, command, args];
  return containersOf(applied).find((wanted) => {
    const found = containersOf(live).find(({ name }) => name === wanted.name);
    return (
      !found ||
      !sameJson(programOf(wanted), programOf(found)) ||
      wanted.env?.some((variable) => !found.env?.some((other) => sameJson(variable, other)))
    );
  })?.name;
}
