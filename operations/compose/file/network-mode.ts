/** Reads which network a service is in, and the other keys that refer to another service's container. */
import type { Fields, Value } from './value.ts';

export type NetworkMode =
  | { type: 'own' | 'host' | 'none' }
  /** The service runs in the network namespace of another. */
  | { type: 'shared'; owner: ServiceReference };

export interface ServiceReference {
  at: Value;
  service: string;
}

/** The services of the project by the names of their containers. */
export type ContainerNames = ReadonlyMap<string, string>;

/** Docker refuses these keys in a container that uses the network of another. */
const ownerKeys = ['ports', 'links', 'hostname', 'dns', 'dns_search', 'dns_opt', 'extra_hosts'] as const;

export function readNetworkMode(
  fields: Fields<'network_mode' | 'networks' | (typeof ownerKeys)[number]>,
  containers: ContainerNames,
): NetworkMode {
  const { network_mode: at, networks } = fields;
  if (!at?.text()) return { type: 'own' };
  if (networks?.entries().length) throw at.error('set either network_mode or networks');
  const owner = readReference(at, containers);
  const mode = at.text();
  if (!owner) return { type: mode === 'host' || mode === 'none' ? mode : 'own' };
  for (const value of ownerKeys.flatMap((key) => fields[key] ?? []))
    if (value.isText || value.list().length > 0)
      throw value.error(`move this key to the service ${owner.service}, whose network this service uses`);
  return { type: 'shared', owner };
}

/** Reads `service:NAME` or `container:NAME`. Returns undefined for any other text. */
export function readReference(at: Value, containers: ContainerNames): ServiceReference | undefined {
  const [, type, name = ''] = /^(service|container):(.*)$/.exec(at.text()) ?? [];
  if (type === undefined) return undefined;
  const service = type === 'service' ? name : containers.get(name);
  if (service === undefined)
    throw at.error(
      `the container ${name} is not part of this project; add its service to the file, or include its file`,
    );
  return { at, service };
}

export function containerNamesOf(services: readonly [string, Value][], project: string): ContainerNames {
  return new Map(
    services.map(([name, at]) => [at.get('container_name')?.text() ?? `${project}-${name}-1`, name]),
  );
}
