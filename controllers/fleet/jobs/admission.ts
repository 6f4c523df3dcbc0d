/**
 * Applies the hub's policies for tasks, such as Pod Security, to a job that creates no tasks at the hub. Otherwise
 * a placement would let a user escape the restrictions of a namespace.
 */
import { type Job, Task } from '../../../api/kinds/resources.ts';
import type { Client, Draft } from '../../../client/client.ts';
import type { JsonObject } from '../../../lib/json.ts';
import type { Copy } from './copy.ts';

/** Returns the task that the hub would have created. Throws if it refuses the task. */
export function admittedTask({ metadata: { namespace, name }, spec }: Job, hub: Client): Promise<Task> {
  const { template, priorityClassName } = spec;
  const metadata = { ...template.metadata, namespace, generateName: `${name}-` };
  return hub.create(Task, { metadata, spec: { priorityClassName, ...template.spec } }, { dryRun: true });
}

/** Gives a copy the image digests, resources and RuntimeClass that admission set. */
export function withAdmittedValues(copy: Draft<Copy>, { spec: admitted }: Task): Draft<Copy> {
  const { template } = copy.spec as Job['spec'];
  const spec = { ...template.spec, runtimeClassName: (admitted as JsonObject)['runtimeClassName'] };
  const withValues = <C extends Task['spec']['containers'][number]>(container: C): C => {
    const all = [...admitted.containers, ...(admitted.initContainers ?? [])];
    const { image, resources } = all.find(({ name }) => name === container.name) ?? container;
    return { ...container, image, resources: { ...container.resources, ...resources } };
  };
  spec.containers = spec.containers.map(withValues);
  spec.initContainers &&= spec.initContainers.map(withValues);
  spec.volumes &&= spec.volumes.map(
    (volume) => (volume.image && admitted.volumes?.find(({ name }) => name === volume.name)) || volume,
  );
  return { ...copy, spec: { ...copy.spec, template: { ...template, spec } } } as Draft<Copy>;
}
