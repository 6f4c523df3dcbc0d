/** Describes a Service: its addresses, ports and endpoints. */

import type { EndpointSlice, Service } from '../../api/kinds/resources.ts';
import type { Endpoint } from '../../api/kinds/services/endpoint-slice.ts';
import { externalAddresses } from '../../api/kinds/services/external-addresses.ts';
import { announcingNodeAnnotation } from '../../api/kinds/services/load-balancer.ts';
import { metadataEntries } from './generic.ts';
import { type Entry, line, pairs } from './outline.ts';

/** Returns the description of a Service. `slices` are all of its EndpointSlices. */
export function describeService(service: Service, slices: readonly EndpointSlice[], nowMs: number): Entry[] {
  const { spec } = service;
  return [
    ...metadataEntries(service, nowMs),
    ...line('Type', spec.type),
    ...pairs('Selector', spec.selector),
    ...line('Cluster IP', spec.clusterIP),
    ...line('External Name', spec.externalName),
    ...line('External IP', outsideText(service)),
    { key: 'Ports', value: (spec.ports ?? []).map(portText) },
    ...line('Session Affinity', spec.sessionAffinity),
    { key: 'Endpoints', rows: endpointRows(slices) },
  ];
}

function outsideText(service: Service): string | undefined {
  const { metadata, spec, status } = service;
  const others = externalAddresses(service);
  if (spec.type !== 'LoadBalancer') return others.length > 0 ? others.join(', ') : undefined;
  const ingress = status.loadBalancer?.ingress ?? [];
  const node = metadata.annotations?.[announcingNodeAnnotation];
  const addresses = ingress.map(({ ip, hostname }) => ip ?? hostname).join(', ');
  const balanced = addresses === '' ? 'none yet' : `${addresses}${node ? `, announced by ${node}` : ''}`;
  return [balanced, ...others].join(', ');
}

function portText({
  name,
  port,
  protocol,
  targetPort,
  nodePort,
}: NonNullable<Service['spec']['ports']>[number]): string {
  return `${name === undefined ? '' : `${name} `}${port}/${protocol} -> ${targetPort ?? port}${nodePort ? `, ${nodePort} on every node` : ''}`;
}

function endpointRows(slices: readonly EndpointSlice[]): string[][] {
  const rows = slices.flatMap(({ endpoints, ports }) =>
    endpoints.map((endpoint) => [
      endpoint.targetRef?.name ?? endpoint.addresses[0] ?? '',
      ports.map(({ port }) => `${endpoint.addresses[0]}:${port}`).join(','),
      endpoint.nodeName ?? '',
      stateOf(endpoint),
    ]),
  );
  return rows.length === 0 ? [['<none>']] : rows;
}

function stateOf({ conditions: { ready = true, terminating = false } }: Endpoint): string {
  if (terminating) return 'terminating';
  return ready ? 'ready' : 'not ready';
}
