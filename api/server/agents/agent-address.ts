/** Resolves the URL of a node's agent. */

import { hostAndPort } from '../../../lib/ip-address.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import { simulatedLabel } from '../../kinds/nodes/node-labels.ts';
import { ApiError } from '../../meta/api-error.ts';

/**
 * Returns the base URL of the node's agent, such as `https://10.0.0.7:10250`. Throws ApiError
 * ServiceUnavailable if the node is simulated or has not reported its address yet.
 */
export function agentAddress({ metadata, status }: Node): string {
  const address = status.addresses?.find(({ type }) => type === 'InternalIP')?.address;
  const port = status.daemonEndpoints?.kubeletEndpoint?.Port;
  if (metadata.labels?.[simulatedLabel] !== undefined)
    throw new ApiError(
      'ServiceUnavailable',
      `node ${JSON.stringify(metadata.name)} is simulated: its tasks do not really run, so logs and exec are unavailable`,
    );
  if (address === undefined || port === undefined)
    throw new ApiError(
      'ServiceUnavailable',
      `node ${JSON.stringify(metadata.name)} has not reported the address of its agent`,
    );
  return `https://${hostAndPort(address, port)}`;
}
