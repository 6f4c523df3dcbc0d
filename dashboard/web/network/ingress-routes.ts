/** Flattens the rules of an Ingress. Pure. */
import type { Ingress } from '../../../api/kinds/resources.ts';

export interface IngressRoute {
  /** What a client requests, such as `https://shop.example.com/api`. */
  text: string;
  service: string;
  port: string | number | undefined;
}

export function routesOf({ spec: { rules = [], tls = [], defaultBackend } = {} }: Ingress): IngressRoute[] {
  const hasTls = (host: string): boolean =>
    tls.some(
      ({ hosts }) => !hosts?.length || hosts.includes(host) || hosts.includes(host.replace(/^[^.]*/, '*')),
    );
  const paths = rules.flatMap(({ host, http }) =>
    (http?.paths ?? []).map(({ path = '/', backend }) => ({
      text: host ? `${hasTls(host) ? 'https' : 'http'}://${host}${path}` : `${path} on any host`,
      backend,
    })),
  );
  return [...paths, { text: 'All other requests', backend: defaultBackend }].flatMap(
    ({ text, backend: { service } = {} }) =>
      service ? { text, service: service.name, port: service.port?.number || service.port?.name } : [],
  );
}
