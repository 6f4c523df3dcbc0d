/** Builds Services and EndpointSlices as plain objects for the DNS and networking tests. */
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import type { EndpointSlice, Service } from '../../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../../api/kinds/services/service-labels.ts';
import type { ServiceNames } from '../../../nodeagent/dns/zone.ts';

export function service(name: string, spec: object): Service {
  const ports = [{ name: 'http', port: 80, protocol: 'TCP' }];
  return {
    metadata: { name, namespace: 'default', uid: `uid-${name}` },
    spec: { type: 'ClusterIP', sessionAffinity: 'None', ports, ...spec },
  } as unknown as Service;
}

export function slice(endpoints: object[], port = 8080): EndpointSlice {
  return {
    metadata: { name: 's', namespace: 'default' },
    ports: [{ name: 'http', protocol: 'TCP', port }],
    endpoints: endpoints.map((endpoint) => ({ conditions: {}, ...endpoint })),
  } as unknown as EndpointSlice;
}

export function namesOf(
  services: readonly Service[],
  slices: Readonly<Record<string, EndpointSlice[]>>,
  jobs: Readonly<Record<string, EndpointSlice[]>> = {},
): ServiceNames {
  return {
    isKnown: true,
    service: (namespace, name) =>
      services.find(({ metadata }) => metadata.name === name && metadata.namespace === namespace),
    serviceAt: (address) =>
      services.find(({ spec }) => spec.clusterIP === address || spec.clusterIPs?.includes(address)),
    slicesOf: (_namespace, name) => slices[name] ?? [],
    slicesOfJob: (namespace, job) => (namespace === 'default' ? (jobs[job] ?? []) : []),
    slicesAt: (address) =>
      [...labelled(slices, serviceNameLabel), ...labelled(jobs, jobNameLabel)].filter(({ endpoints }) =>
        endpoints.some(({ addresses }) => addresses.includes(address)),
      ),
    hasNames: (namespace) => namespace === 'default',
  };
}

/** Labels each slice with the name of its owner, as the endpoints controller does. */
function labelled(slices: Readonly<Record<string, EndpointSlice[]>>, label: string): EndpointSlice[] {
  return Object.entries(slices).flatMap(([name, each]) =>
    each.map((slice) => ({ ...slice, metadata: { ...slice.metadata, labels: { [label]: name } } })),
  );
}
