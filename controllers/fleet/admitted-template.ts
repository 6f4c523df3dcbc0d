/**
 * Applies the hub's admission to a template whose pods are created in a member cluster. Otherwise a user could
 * avoid the policies of a namespace by running the workload there.
 */
import type { Pod, Resource, Task } from '../../api/kinds/resources.ts';
import { imageOfVolume } from '../../api/kinds/tasks/volume-references.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, Draft } from '../../client/client.ts';

type Spec = Pod['spec'];
type Container = Spec['containers'][number];

interface Workload<Template> {
  metadata: KubeObject['metadata'];
  spec: { template: Template; priorityClassName?: string };
}

/**
 * Creates one Pod or Task of the workload as a dry run, and returns the template with the values that the hub's
 * policies set. Throws if the hub refuses the Pod or Task.
 */
export async function admittedTemplate<
  Template extends { metadata?: Partial<KubeObject['metadata']>; spec: object },
>(
  hub: Client,
  resource: Resource<Pod | Task>,
  { metadata: { namespace, name }, spec: { template, priorityClassName } }: Workload<Template>,
): Promise<Template> {
  const { labels, annotations } = template.metadata ?? {};
  const draft = {
    metadata: { namespace, generateName: `${name}-`, labels, annotations },
    spec: { priorityClassName, ...template.spec },
  };
  const admitted = await hub.create(resource, draft as Draft<Pod | Task>, { dryRun: true });
  return { ...template, spec: withPolicyValues(template.spec as Spec, admitted.spec as Spec) };
}

/** Copies only the values that policies set. RuntimeClass overhead or an injected sidecar is valid only at the hub. */
function withPolicyValues(spec: Spec, admitted: Spec): Spec {
  const containers = [...admitted.containers, ...(admitted.initContainers ?? [])];
  const withValues = (container: Container): Container => {
    const { image, resources } = containers.find(({ name }) => name === container.name) ?? container;
    return { ...container, image, resources };
  };
  return {
    ...spec,
    runtimeClassName: admitted.runtimeClassName,
    hostNetwork: admitted.hostNetwork,
    resources: admitted.resources,
    containers: spec.containers.map(withValues),
    initContainers: spec.initContainers?.map(withValues),
    volumes: spec.volumes?.map(
      (volume) =>
        (imageOfVolume(volume) && admitted.volumes?.find(({ name }) => name === volume.name)) || volume,
    ),
  };
}
