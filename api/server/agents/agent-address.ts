/** Where the agent of a node listens. */

import { hostAndPort } from '../../../lib/ip-address.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import { simulatedLabel } from '../../kinds/nodes/node-labels.ts';
import { ApiError } from '../../meta/api-error.ts';

/** `https://10.0.0.7:10250`. Throws ApiError ServiceUnavailable while the node has not told. */
export function agentAddress({ metadata, status }: Node): string {
  const address = status.addresses?.find(({ type }) => type === 'InternalIP')?.address;
  const port = status.daemonEndpoints?.kubeletEndpoint?.Port;
  if (metadata.labels?.[simulatedLabel] !== undefined)
    throw new ApiError(
      'ServiceUnavailable',
      `node ${JSON.stringify(metadata.name)} is simulated: tasks only seem to run there, without logs or commands`,
    );
  if (address === undefined || port === undefined)
    throw new ApiError(
      'ServiceUnavailable',
      `node ${JSON.stringify(metadata.name)} tells no address of an agent`,
    );
  return `https://${hostAndPort(address, port)}`;
}
