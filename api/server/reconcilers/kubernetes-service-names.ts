/**
 * Defines the host names and IP address of the `kubernetes` Service in the `default` namespace. In-cluster
 * clients reach the API through this Service, which has the first address of the Service CIDR. This file is
 * separate from the reconciler (kubernetes-service.ts) so that the code that generates certificates can
 * import it.
 */
import { type AddressRange, addressText } from '../../../lib/ip-address.ts';

export const defaultServiceCidr = '10.96.0.0/16';
export const kubernetesServiceName = 'kubernetes';

export function kubernetesServiceAddress({ base }: AddressRange): string {
  return addressText(base + 1n);
}

/**
 * Returns the host names and addresses that an API server's certificate must cover. `zones` are the cluster
 * DNS domains, such as `cluster.local`.
 */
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
