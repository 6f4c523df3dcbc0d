/**
 * Converts Mesos network settings: either host networking, or a separate network namespace with host port
 * mappings.
 */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { portsOf } from '../../client/mesos/amounts.ts';
import type { ContainerInfo, PortMapping, Resource, TaskInfo } from '../../client/mesos/messages.ts';
import { LaunchError } from './launch.ts';

type Port = NonNullable<Container['ports']>[number];

/** The maximum number of container ports that Gantry's API accepts. */
const maxPorts = 100;

const protocols = ['TCP', 'UDP', 'SCTP'] as const;

/** Returns whether a task with this container has its own network namespace. */
export function hasOwnNetwork({ docker, network_infos: networks = [] }: ContainerInfo): boolean {
  return (docker?.network ?? 'HOST') !== 'HOST' || networks.some(({ name }) => name !== undefined);
}

/**
 * Returns whether a Mesos task explicitly needs host networking, because it uses Docker's HOST network mode
 * or requests host ports. Other tasks get their own network if their Kubernetes namespace forbids host
 * networking.
 */
export function needsHostNetwork({ container, resources = [] }: TaskInfo): boolean {
  return container?.docker?.network === 'HOST' || portsOf(resources).length > 0;
}

/** Returns whether the container has networking disabled. */
export function isOffline(container: ContainerInfo | undefined): boolean {
  return container?.docker?.network === 'NONE';
}

/**
 * Returns a task's container ports. `isIsolated` is whether the task, or its task group, has its own network
 * namespace.
 */
export function portsFor({ resources = [], container }: TaskInfo, isIsolated: boolean): Port[] {
  const ports = isIsolated ? mappedPorts(container) : nodePorts(resources);
  if (ports.length > maxPorts)
    throw new LaunchError(
      `resources: the task requests ${ports.length} ports; a task can have at most ${maxPorts}`,
    );
  return ports;
}

function nodePorts(resources: readonly Resource[]): Port[] {
  return portsOf(resources).flatMap(({ begin, end }) =>
    // Cap the expansion of a port range at `maxPorts` + 1 entries. That is enough to trigger the
    // too-many-ports error without building a huge array.
    Array.from({ length: Math.min(end - begin, maxPorts) + 1 }, (_, at) => ({
      containerPort: begin + at,
      protocol: 'TCP' as const,
    })),
  );
}

function mappedPorts(container: ContainerInfo | undefined): Port[] {
  const { docker, network_infos: networks = [] } = container ?? {};
  return [
    ...mapped(docker?.port_mappings ?? [], 'container.docker.port_mappings'),
    ...networks.flatMap(({ port_mappings: mappings = [] }, at) =>
      mapped(mappings, `container.network_infos[${at}].port_mappings`),
    ),
  ];
}

function mapped(mappings: readonly PortMapping[], path: string): Port[] {
  return mappings.flatMap(({ host_port: hostPort, container_port: containerPort, protocol = 'tcp' }, at) =>
    // Some frameworks put two protocols in one port mapping, such as `udp,tcp`.
    protocol.split(',').map((word) => {
      const known = protocols.find((name) => name === word.trim().toUpperCase());
      if (known) return { containerPort, hostPort, protocol: known };
      throw new LaunchError(
        `${path}[${at}].protocol: unsupported protocol ${JSON.stringify(protocol)}; use tcp, udp or sctp`,
      );
    }),
  );
}
