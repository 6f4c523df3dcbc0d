/**
 * Downloads image blobs from other nodes instead of the registry. The API server lists the nodes that have
 * the image, and their agents serve blobs by digest. If a peer fails or is slow, the next peer is tried, and
 * finally the registry.
 *
 * Invariant: data from a peer is accepted only if it matches its digest. The registry has already supplied
 * that digest and authorized this pull.
 */
import { rm } from 'node:fs/promises';
import { Node } from '../../../api/kinds/resources.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import type { Client } from '../../../client/client.ts';
import { objectPath, withQuery } from '../../../client/resource-path.ts';
import { type AgentEndpoint, requestNode } from '../../../client/transport/node-request.ts';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { Descriptor } from '../image-manifest.ts';
import { type Download, downloadBlob } from './download.ts';

export interface ImagePeersOptions {
  client: Pick<Client, 'raw'>;
  /**
   * This node's API client configuration. The agent presents the client certificate from it when it requests
   * image blobs from other nodes' agents.
   */
  config: ClusterConfig;
  node: string;
  logger: Logger;
  clock?: Clock;
}

/** The timeout for a peer's response headers, and for each later chunk of data. */
const peerTimeoutMs = 5000;

/** Downloads a blob from peers into a file that must not exist yet. Returns false if no peer provided it. */
export type PeerFetch = (blob: Descriptor, download: Download) => Promise<boolean>;

export class ImagePeers {
  readonly #options: ImagePeersOptions;

  constructor(options: ImagePeersOptions) {
    this.#options = options;
  }

  /**
   * Looks up the other nodes that have this image, and returns a function that downloads blobs from them.
   * Never throws. If the lookup fails, the function behaves as if no node had the image.
   */
  async fetcherFor(digest: string, signal: AbortSignal): Promise<PeerFetch> {
    const { client, node, logger } = this.#options;
    const path = withQuery(objectPath(Node, { name: node }, 'imagepeers'), { digest });
    try {
      const { items } = (await client.raw(path, { signal })) as { items: AgentEndpoint[] };
      return (blob, download) => this.#fetch(items, blob, download);
    } catch (error) {
      logger.debug(
        { digest, err: error },
        'failed to look up other nodes from which to download the image; using the registry instead',
      );
      return async () => false;
    }
  }

  async #fetch(peers: readonly AgentEndpoint[], blob: Descriptor, download: Download): Promise<boolean> {
    for (const peer of peers) {
      try {
        await this.#fetchFrom(peer, blob, download);
        return true;
      } catch (error) {
        download.signal.throwIfAborted();
        const about = { peer: peer.metadata.name, digest: blob.digest, err: error };
        this.#options.logger.info(about, 'failed to download image blob from peer node');
        await rm(download.path, { force: true });
      }
    }
    return false;
  }

  async #fetchFrom(peer: AgentEndpoint, blob: Descriptor, download: Download): Promise<void> {
    const { config, clock = systemClock } = this.#options;
    const late = new AbortController();
    const timer = clock.after(peerTimeoutMs, () =>
      late.abort(new Error('timed out waiting for the peer node to respond')),
    );
    const signal = AbortSignal.any([download.signal, late.signal]);
    const request = { method: 'GET', path: `/blobs/${blob.digest}`, signal } as const;
    const answer = await requestNode(config, peer, request).finally(() => timer.cancel());
    answer.setTimeout(peerTimeoutMs, () => answer.destroy(new Error('the peer node stopped sending data')));
    await downloadBlob(async () => answer, blob, { ...download, tries: 1 });
  }
}
