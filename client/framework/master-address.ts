/** Finds the leading Mesos master, which publishes its address on its Lease. */
import { systemNamespace } from '../../api/kinds/names.ts';
import { Lease } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { isLoopback } from '../../lib/ip-address.ts';
import { loadClusterConfig } from '../access/kubeconfig.ts';
import { withClient } from '../http-client.ts';

/** The Lease that the Mesos masters use for leader election. */
export const masterLease = { namespace: systemNamespace, name: 'gantry-mesos' };
/** Annotation on the Lease of the Mesos masters, set by the leading master. The master's `host:port`. */
export const masterAddressAnnotation = 'gantry.dev/address';

/**
 * Returns the URL of the Mesos master that is currently the leader, in the cluster that the current
 * kubeconfig context points to. Throws ApiError NotFound if that cluster has never run a Mesos master.
 */
export async function leadingMaster(): Promise<string> {
  const config = await loadClusterConfig();
  const lease = await withClient(config, (client) => client.get(Lease, masterLease)).catch(
    undefinedIfNotFound,
  );
  if (!lease)
    throw new ApiError('NotFound', "this cluster has no Mesos master: start one with 'gantry mesos'");
  const address = lease.metadata.annotations?.[masterAddressAnnotation];
  if (address) return urlOf(address);
  throw new ApiError('ServiceUnavailable', 'this cluster currently has no leading Mesos master');
}

/** Turns a Mesos master's `host:port` into a URL: `http://` for a loopback address, otherwise `https://`. */
function urlOf(address: string): string {
  return `${isLoopback(new URL(`http://${address}`).host) ? 'http' : 'https'}://${address}`;
}
