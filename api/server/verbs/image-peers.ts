/**
 * Handles GET nodes/{name}/imagepeers?digest=sha256:…, which lets a node find peers to pull an image from.
 * Returns a few random nodes that have the image, and a few that began to pull it earlier, with only the fields needed
 * to reach their agents.
 *
 * Invariant: a node learns only the location of an image whose digest it already knows, and nothing else
 * about other nodes.
 */

import { names } from '../../kinds/names.ts';
import type { Node } from '../../kinds/resources.ts';
import { isDigest } from '../../kinds/tasks/image-digest.ts';
import { ApiError } from '../../meta/api-error.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { type ApiResponse, jsonResponse } from '../http/request.ts';
import { nodeNameOf } from '../user.ts';

const mostPeers = 4;
/** A node's parent in the tree, and the next ancestor in case the parent fails. */
const mostPulling = 2;

/**
 * Responds with a few other nodes that have the image with the requested digest. Throws ApiError BadRequest
 * if the digest is malformed.
 */
export async function imagePeers({ backend, path, query, user }: Call): Promise<ApiResponse> {
  const digest = query.get('digest') ?? '';
  if (!isDigest(digest))
    throw new ApiError('BadRequest', `digest: must be sha256:<64 hex digits>, not ${JSON.stringify(digest)}`);
  const peers: object[] = [];
  for (const object of backend.cache.kind(names.Node).list({})) {
    const { digests, peer } = object.fact(peerFacts);
    if (peer && object.key !== path.name && digests.has(digest)) peers.push(peer);
  }
  const holders = Array.from({ length: Math.min(mostPeers, peers.length) }, () => {
    const [one] = peers.splice(Math.floor(backend.random.next() * peers.length), 1);
    return one;
  });
  const node = nodeNameOf(user);
  const earlier =
    node === undefined ? [] : await backend.pulls.join(digest, node, backend.clock.monotonicMs());
  const pulling = earlier.flatMap(
    (name) => backend.cache.kind(names.Node).get(name)?.fact(peerFacts).peer ?? [],
  );
  const items = [...new Set([...holders, ...pulling.slice(0, mostPulling)])];
  return jsonResponse(200, { kind: 'NodeList', apiVersion: 'v1', metadata: {}, items });
}

interface PeerFacts {
  digests: ReadonlySet<string>;
  /**
   * The Node object to send in the response, reduced to the node's name, addresses and daemon endpoints.
   * Unset if the node is not ready.
   */
  peer?: object;
}

function peerFacts(object: AnyObject): PeerFacts {
  const { apiVersion, kind, metadata, status } = object as Node;
  const imageNames = (status.images ?? []).flatMap((image) => image.names ?? []);
  const digests = new Set(imageNames.flatMap((name) => name.split('@')[1] ?? []));
  if (!isConditionTrue(status.conditions, 'Ready')) return { digests };
  const { addresses, daemonEndpoints } = status;
  return {
    digests,
    peer: { apiVersion, kind, metadata: { name: metadata.name }, status: { addresses, daemonEndpoints } },
  };
}
