/** Where the leading master is: it says so on its Lease. */
import { systemNamespace } from '../../api/kinds/names.ts';
import { Lease } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { isLoopback } from '../../lib/ip-address.ts';
import { loadClusterConfig } from '../access/kubeconfig.ts';
import { connect } from '../http-client.ts';

/** Who leads among the masters. */
export const masterLease = { namespace: systemNamespace, name: 'gantry-mesos' };
/** Annotation of the Lease: `host:port` of the leading master. */
export const masterAddressAnnotation = 'gantry.dev/address';

/** In the cluster of the kubeconfig. Throws ApiError NotFound when none was ever there. */
export async function leadingMaster(): Promise<string> {
  const client = connect(await loadClusterConfig());
  try {
    const { metadata } = await client.get(Lease, masterLease);
    const address = metadata.annotations?.[masterAddressAnnotation];
    if (address) return urlOf(address);
    throw new ApiError('ServiceUnavailable', 'no master leads in this cluster at the moment');
  } catch (error) {
    if (!hasReason(error, 'NotFound')) throw error;
    throw new ApiError(
      'NotFound',
      "this cluster has no master for frameworks: start one with 'gantry mesos'",
    );
  } finally {
    client.close();
  }
}

/** Only on a machine of its own may a master do without TLS. */
function urlOf(address: string): string {
  return `${isLoopback(new URL(`http://${address}`).host) ? 'http' : 'https'}://${address}`;
}
