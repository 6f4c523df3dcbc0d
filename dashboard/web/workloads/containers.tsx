/** What each container of a task or template runs: image, command, ports, resources, environment and mounts. */
import type { ComponentChildren } from 'preact';
import type { Task } from '../../../api/kinds/resources.ts';
import { hasTaskResources } from '../../../api/kinds/tasks/task-resources.ts';
import { type NamedReference, referencesOf } from '../../../api/kinds/tasks/volume-references.ts';
import type { VolumeReference } from '../../../api/kinds/tasks/volume-types/volume-type.ts';
import { resourceAmounts } from '../../../api/meta/quantity.ts';
import { shellWord } from '../../../lib/shell-quote.ts';
import type { TemplateSpec } from '../../protocol/workloads.ts';
import { ObjectLink } from '../ui/object-link.tsx';
import { Card, Facts, tags } from '../ui/panels.tsx';
import { amountText, resourceTitle } from '../ui/units.ts';

type Container = TemplateSpec['containers'][number];
type ContainerState = NonNullable<Task['status']['containerStatuses']>[number]['state'];
/** Takes object names keyed by kind, and returns a link to the first object whose name is set. */
type LinkTo = (sources: Record<string, string | undefined>) => ComponentChildren;

interface ContainersProps {
  of: TemplateSpec | undefined;
  namespace: string | undefined;
  status?: Task['status'];
}

export function Containers({ of: spec, namespace, status }: ContainersProps) {
  const { initContainers = [], containers = [], volumes = [] } = spec ?? {};
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const linkTo: LinkTo = (sources) => {
    const [kind = '', name] = Object.entries(sources).find(([, one]) => one) ?? [];
    return name && <ObjectLink to={{ kind, name, namespace }} />;
  };
  const cards = [...containers, ...initContainers].map((container, at) => {
    const { name, image, command = [], args = [], ports, resources, volumeMounts } = container;
    const own = statuses.find((one) => one.name === name);
    const words = [...command, ...args].map(shellWord).join(' ');
    const mounts = volumeMounts?.map((mount) => {
      const [shown, ...others] = referencesOf(volumes.find((one) => one.name === mount.name) ?? {}).filter(
        isLinked,
      );
      const source = shown && others.length === 0 ? linkTo({ [shown.kind]: shown.name }) : undefined;
      return (
        <p key={mount.mountPath}>
          <code>{mount.mountPath}</code> from {source ?? mount.name}
          {mount.readOnly && ' (read-only)'}
        </p>
      );
    });
    return (
      <Card key={name} title={`${at < containers.length ? 'Container' : 'Init container'} ${name}`}>
        <Facts
          of={{
            State: stateText(own?.state),
            'Previous run': stateText(own?.lastState),
            Restarts: own?.restartCount,
            Image: image ? <code>{image}</code> : "None; uses the node's programs",
            Command: words && <code>{words}</code>,
            Ports: tags(
              ports?.map(
                (port) =>
                  `${port.containerPort ?? 'any'}/${port.protocol ?? 'TCP'}${port.name ? ` (${port.name})` : ''}`,
              ),
            ),
            Requests: amountsText(resources?.requests),
            Limits: amountsText(resources?.limits),
            Environment: environment(container, linkTo),
            Mounts: mounts,
          }}
        />
      </Card>
    );
  });
  if (!spec || !hasTaskResources(spec)) return cards;
  const { requests, limits } = spec.resources ?? {};
  return [
    <Card key="shared resources" title="Resources that all containers share">
      <Facts of={{ Requests: amountsText(requests), Limits: amountsText(limits) }} />
    </Card>,
    ...cards,
  ];
}

/** Reports whether the reference names an object whose data is the content of the volume. */
function isLinked(reference: VolumeReference): reference is NamedReference {
  return reference.kind !== 'ClaimTemplate' && !reference.isCredential;
}

function environment(
  { env = [], envFrom = [] }: Pick<Container, 'env' | 'envFrom'>,
  linkTo: LinkTo,
): ComponentChildren[] {
  const imports = envFrom.map(({ secretRef, configMapRef }, at) => (
    <p key={at}>All keys of {linkTo({ Secret: secretRef?.name, ConfigMap: configMapRef?.name })}</p>
  ));
  const variables = env.map(({ name, value = '', valueFrom }) => {
    if (!valueFrom)
      return (
        <p key={name}>
          <code>{`${name}=${value}`}</code>
        </p>
      );
    const { secretKeyRef, configMapKeyRef, fieldRef, resourceFieldRef } = valueFrom;
    const key = (secretKeyRef ?? configMapKeyRef)?.key;
    const source =
      linkTo({ Secret: secretKeyRef?.name, ConfigMap: configMapKeyRef?.name }) ??
      fieldRef?.fieldPath ??
      resourceFieldRef?.resource;
    return (
      <p key={name}>
        <code>{name}</code> from {key && `key ${key} of `}
        {source ?? Object.keys(valueFrom).join()}
      </p>
    );
  });
  return [...imports, ...variables];
}

function amountsText(list: Record<string, string | number> | undefined): string {
  return Object.entries(resourceAmounts(list))
    .map(([resource, amount]) => `${resourceTitle(resource)} ${amountText(resource, amount)}`)
    .join(', ');
}

function stateText({ running, waiting, terminated }: ContainerState = {}): string | undefined {
  if (terminated)
    return `Exited with code ${terminated.exitCode}${terminated.reason ? ` (${terminated.reason})` : ''}`;
  return waiting ? `Waiting: ${waiting.message ?? waiting.reason}` : running && 'Started';
}
