/** Resolves the backend of an Ingress rule, which can be an `ExternalName` Service. Pure functions. */
import type { IngressBackend } from '../../../api/kinds/networking/ingress.ts';
import { unsupportedAnnotations } from '../../../api/kinds/networking/ingress-annotations.ts';
import { type ResolvedBackend, resolveBackend } from './backend.ts';
import { aliasDestination, type DestinationLookup, resolveDestination } from './destinations/destination.ts';

export interface ResolvedIngressBackend extends ResolvedBackend {
  /** The name of the HAProxy backend, which starts with the namespace and name of the Service with the tasks. */
  name: string;
  /** Whether the servers are outside the cluster. */
  isExternal: boolean;
}

export function resolveIngressBackend(
  namespace: string,
  wanted: NonNullable<IngressBackend['service']>,
  cluster: DestinationLookup,
): ResolvedIngressBackend {
  const key = `${namespace}/${wanted.name}`;
  const service = cluster.service(key);
  const failure = (reason: string, fault: string): ResolvedIngressBackend => ({
    servers: new Map(),
    problem: { reason, message: `ExternalName Service ${wanted.name} ${fault}` },
    name: '',
    isExternal: false,
  });
  if (service?.spec.type !== 'ExternalName') {
    const found = resolveBackend(service, wanted, () => cluster.slices(key));
    return { ...found, name: `${namespace}:${wanted.name}:${found.port}`, isExternal: false };
  }
  const destination = aliasDestination(namespace, { service: wanted }, cluster);
  if (!destination) return failure('PortNotFound', `has no port ${wanted.port?.name ?? wanted.port?.number}`);
  const found = resolveDestination(destination, namespace, cluster);
  if (found.isIngress)
    return failure('BadBackend', 'leads back to the ingress proxies; name the target Service instead');
  if ('host' in destination)
    return { ...found, name: `${namespace}:${wanted.name}:${destination.port}`, isExternal: true };
  const target = cluster.service(destination.service);
  const [access] = target ? unsupportedAnnotations(target).access : [];
  if (access)
    return failure(
      'UnsupportedAccessControl',
      `leads to a Service whose annotation ${access} Gantry does not enforce`,
    );
  const name = `${destination.service.replace('/', ':')}:${found.port}`;
  return { ...found, name: found.isPartial ? `${name}:from-${namespace}` : name, isExternal: false };
}
