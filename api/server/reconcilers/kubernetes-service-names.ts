/**
 * Where programs of the cluster find the API: the Service `kubernetes` in namespace `default`, whose address is the first
 * of the service range. Apart from what keeps it (kubernetes-service.ts), for those who make the servers' certificates.
 */
import { type AddressRange, addressText } from '../../../lib/ip-address.ts';

export const defaultServiceCidr = '10.96.0.0/16';
export const kubernetesServiceName = 'kubernetes';

export function kubernetesServiceAddress({ base }: AddressRange): string {
  return addressText(base + 1n);
}

/** What a certificate must be valid for. `zones` are the last parts of the cluster's names, such as `cluster.local`. */
export function kubernetesServiceHosts(ranges: readonly AddressRange[], zones: readonly string[]): string[] {
  const inCluster = `${kubernetesServiceName}.default.svc`;
  return [
    kubernetesServiceName,
    `${kubernetesServiceName}.default`,
    inCluster,
    ...zones.map((zone) => `${inCluster}.${zone}`),
    ...ranges.map(kubernetesServiceAddress),
  ];
}
