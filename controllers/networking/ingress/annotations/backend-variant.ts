/**
 * Applies the annotations that HAProxy can set only for a whole backend. An Ingress that has them gets its own
 * variant of the Service's backend, so that they do not affect other Ingresses. Pure functions.
 */
import type { IngressSettings } from '../../../../api/kinds/networking/ingress-settings.ts';
import type { BackendOptions, Protocol, Server } from '../routes.ts';

const protocols = { HTTP: 'http', HTTPS: 'https', GRPC: 'h2c', GRPCS: 'https' } as const;

export interface BackendVariant {
  /** The end of the backend's name, which encodes all of the variant's settings. */
  suffix: string;
  servers: ReadonlyMap<string, Server>;
  options?: BackendOptions;
}

export function backendVariant(
  servers: ReadonlyMap<string, Server>,
  { backendProtocol, connectTimeoutMs, affinity, maxBodyBytes }: IngressSettings,
): BackendVariant {
  const protocol = backendProtocol && protocols[backendProtocol];
  const words = [
    connectTimeoutMs && `connect-${connectTimeoutMs}`,
    affinity && 'sticky',
    maxBodyBytes && 'limited',
  ].filter(Boolean);
  const options = { connectTimeoutMs, isSticky: affinity !== undefined, limitsBody: Boolean(maxBodyBytes) };
  return {
    suffix: [protocol ?? [], words]
      .flat()
      .map((word) => `:${word}`)
      .join(''),
    servers: protocol ? withProtocol(servers, protocol) : servers,
    ...(words.length > 0 ? { options } : {}),
  };
}

/** Applies the backend-protocol annotation, except to the servers of a Service that requires verified TLS. */
function withProtocol(servers: ReadonlyMap<string, Server>, protocol: Protocol): Map<string, Server> {
  return new Map(
    [...servers].map(([name, server]) => [name, server.verified ? server : { ...server, protocol }]),
  );
}
