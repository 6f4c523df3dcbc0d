/**
 * Nodes that were taken out of the cluster for good. What is remembered of each is when: certificates that it had by then
 * say nothing any more, and a machine that joins later under its name has a newer one.
 */

import { wasIssuedBy } from '../../kinds/access/revocations.ts';
import { nodeUserPrefix } from '../../kinds/certificates/signers.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import type { Authenticator } from './authenticate.ts';

const key = 'removedAt';

/** A ConfigMap of kube-system for each. */
export function removalOf(node: string, removedAt: string) {
  return {
    metadata: { name: removalName(node), namespace: systemNamespace },
    data: { [key]: removedAt },
  };
}

export const removalPrefix = 'removed-node-';

const removalName = (node: string): string => removalPrefix + node;

/** Refuses the certificates of removed nodes; all others go on to `authenticator`. */
export function withoutRemovedNodes(authenticator: Authenticator, cache: WatchCache): Authenticator {
  return {
    authenticate(credentials) {
      const { commonName = '', validFromMs } = credentials.certificate ?? {};
      if (commonName.startsWith(nodeUserPrefix) && validFromMs !== undefined) {
        const node = commonName.slice(nodeUserPrefix.length);
        const removal = cache.kind(names.ConfigMap).get(`${systemNamespace}/${removalName(node)}`);
        if (removal && wasIssuedBy(validFromMs, removal.fact(removedAtMs)))
          throw new ApiError(
            'Unauthorized',
            `node ${node} was removed from the cluster: it may join again with a token`,
          );
      }
      return authenticator.authenticate(credentials);
    },
  };
}

function removedAtMs({ data }: AnyObject): number {
  return Date.parse((data as Record<string, string> | undefined)?.[key] ?? '');
}
