/** Ports and networks: those of the node, or the task's own with ports of the node that lead to it. Pure. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { portsOf } from '../../client/mesos/amounts.ts';
import type { ContainerInfo, PortMapping, Resource, TaskInfo } from '../../client/mesos/messages.ts';
import { LaunchError } from './launch.ts';

type Port = NonNullable<Container['ports']>[number];

/** As the API has it. */
const maxPorts = 100;

const protocols = ['TCP', 'UDP', 'SCTP'] as const;

/** Whether a task with this container has a network of its own. */
export function hasOwnNetwork({ docker, network_infos: networks = [] }: ContainerInfo): boolean {
  return (docker?.network ?? 'HOST') !== 'HOST' || networks.some(({ name }) => name !== undefined);
}

/** Whether it relies on the network of its node. Another task gets its own where the namespace forbids host networking. */
export function needsHostNetwork({ container, resources = [] }: TaskInfo): boolean {
  return container?.docker?.network === 'HOST' || portsOf(resources).length > 0;
}

/** Whether it is to reach nobody. */
export function isOffline(container: ContainerInfo | undefined): boolean {
  return container?.docker?.network === 'NONE';
}

/** `isIsolated`: in a network of its own, which is its group's where it is in one. */
export function portsFor({ resources = [], container }: TaskInfo, isIsolated: boolean): Port[] {
  const ports = isIsolated ? mappedPorts(container) : nodePorts(resources);
  if (ports.length > maxPorts)
    throw new LaunchError(`resources: has ${ports.length} ports; a task can have ${maxPorts} at most`);
  return ports;
}

function nodePorts(resources: readonly Resource[]): Port[] {
  return portsOf(resources).flatMap(({ begin, end }) =>
    // No more than are refused.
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
    // Some name two: `udp,tcp`.
    protocol.split(',').map((word) => {
      const known = protocols.find((name) => name === word.trim().toUpperCase());
      if (known) return { containerPort, hostPort, protocol: known };
      throw new LaunchError(`${path}[${at}].protocol: ${JSON.stringify(protocol)} is neither tcp nor udp`);
    }),
  );
}
