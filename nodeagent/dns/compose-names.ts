/** Finds the Service behind the host names that Docker gives the containers of a Compose project. */
import type { Service } from '../../api/kinds/resources.ts';
import {
  composeObjectName,
  hostAnnotation,
  projectLabel,
  serviceLabel,
} from '../../api/kinds/tasks/compose-annotations.ts';

interface Services {
  service(namespace: string, name: string): Service | undefined;
}

export interface ComposeHost {
  /** The name of the Service. */
  name: string;
  /** Set if the host name stands for one replica: the beginning of the names of its tasks. */
  taskPrefix?: string;
}

/** Resolves `my_db`, `db.internal`, the container name `shop-db-1`, and `db.shop_default`, which adds a network. */
export function composeHost(services: Services, namespace: string, host: string): ComposeHost | undefined {
  const metadataOf = (written: string): Service['metadata'] | undefined =>
    services.service(namespace, composeObjectName(written))?.metadata;
  const own = metadataOf(host);
  if (own?.annotations?.[hostAnnotation] === host) return { name: own.name };
  if (own?.name === host) return undefined;
  const [, bare = host, network] = /^(.+)\.([^.]+_[^.]+)$/.exec(host) ?? [];
  const isInNetwork = (project: string | undefined): boolean =>
    project !== undefined && (network?.startsWith(`${project}_`) ?? true);
  const named = network === undefined ? undefined : metadataOf(bare);
  if (named && isInNetwork(named.labels?.[projectLabel])) return { name: named.name };
  const [, both = '', number] = /^([^.]+)-([1-9]\d*)$/.exec(bare) ?? [];
  // The names of both the project and the service can contain "-".
  for (const { index } of both.matchAll(/-/g)) {
    const project = both.slice(0, index);
    const { name, labels = {} } = metadataOf(both.slice(index + 1)) ?? {};
    if (name && labels[serviceLabel] === name && labels[projectLabel] === project && isInNetwork(project))
      return { name, taskPrefix: `${name}-${Number(number) - 1}-` };
  }
  return undefined;
}
