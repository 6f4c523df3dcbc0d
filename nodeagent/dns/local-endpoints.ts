/** Describes the node's own DNS server as the endpoint of the `kube-dns` Service. */
import type { EndpointSlice, Service } from '../../api/kinds/resources.ts';
import { dnsService, dnsServicePorts, isServedByNodes } from '../../api/kinds/services/dns-service.ts';
import { familyNames, familyOf } from '../../lib/ip-address.ts';

export interface LocalDns {
  node: string;
  /** The addresses on which the node serves DNS, at most one per IP family. */
  addresses: readonly string[];
  port: number;
}

/**
 * Returns EndpointSlices that lead to this node's DNS server if `service` is the built-in `kube-dns` Service,
 * and none otherwise. They exist only in the agent, because each node has a different endpoint.
 */
export function localDnsSlices(service: Service, { node, addresses, port }: LocalDns): EndpointSlice[] {
  const { namespace, name } = service.metadata;
  if (namespace !== dnsService.namespace || name !== dnsService.name || !isServedByNodes(service)) return [];
  return addresses.map((address) => ({
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: { ...dnsService },
    addressType: familyNames[familyOf(address) ?? 4],
    endpoints: [{ addresses: [address], conditions: { ready: true }, nodeName: node }],
    ports: dnsServicePorts.map((each) => ({ ...each, port })),
  }));
}
