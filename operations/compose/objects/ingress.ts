/** Turns the host names in a service's `x-gantry` into an Ingress. */
import {
  automatic,
  automaticSecret,
  certificateAnnotation,
} from '../../../api/kinds/certificates/certificate-names.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import { type ComposeObject, compact, composeObject, labelsOf, objectName } from './compose-object.ts';

const redirectAnnotation = 'nginx.ingress.kubernetes.io/ssl-redirect';

export function ingressObjects(service: ComposeService, project: Project): ComposeObject[] {
  const { ingress } = service.extension;
  if (!ingress) return [];
  requireOwnRoutes(service, project);
  const { at, routes, port, tls } = ingress;
  const name = objectName(service.name);
  const backend = { service: { name, port: { number: port.target } } };
  const byHost = [...Map.groupBy(routes, ({ host }) => host)];
  const annotations = compact({
    [certificateAnnotation]: tls === automatic ? automatic : undefined,
    [redirectAnnotation]: tls && 'true',
  });
  return [
    composeObject(at, {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      metadata: { name, labels: labelsOf(project, service), annotations },
      spec: compact({
        tls:
          tls &&
          byHost.map(([host]) => ({
            hosts: [host],
            secretName: tls === automatic ? automaticSecret(host) : tls,
          })),
        rules: byHost.map(([host, own]) => ({
          host,
          http: { paths: own.map(({ path }) => ({ path, pathType: 'Prefix', backend })) },
        })),
      }),
    }),
  ];
}

/** Throws if an earlier service has the same host and path, because only one of the two would get the requests. */
function requireOwnRoutes(service: ComposeService, { services }: Project): void {
  for (const { at, host, path } of service.extension.ingress?.routes ?? []) {
    const first = services.find(({ extension }) =>
      extension.ingress?.routes.some((other) => other.host === host && other.path === path),
    );
    if (first !== service)
      throw at.error(
        `already leads to the service ${first?.name}; use another host, or add a path such as /api`,
      );
  }
}
