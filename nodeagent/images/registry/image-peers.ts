/**
 * Downloads image blobs from other nodes instead of the registry. The API server lists the nodes that have
 * the image or are pulling it, and their agents serve blobs by digest. The agent waits for a peer that is busy or still
 * downloading. If a peer fails or is slow, the next peer is tried, and finally the registry.
 *
 * Invariant: data from a peer is accepted only if it matches its digest. The registry has already supplied
 * that digest and authorized this pull.
 */
import { rm } from 'node:fs/promises';
import { Node } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { FoundManifest } from '../../../api/registry/registry-client.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import type { Client } from '../../../client/client.ts';
import { objectPath, withQuery } from '../../../client/resource-path.ts';
import { type AgentEndpoint, requestNode } from '../../../client/transport/node-request.ts';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { poll } from '../../../lib/poll.ts';
import { sumBy } from '../../../lib/sum.ts';
import { type Descriptor, parseManifest } from '../image-manifest.ts';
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
const retryMs = 250;
/** A pull waits for busy peers for a fixed time, plus the time that the image would take at 2 MB/s. */
const patience = { baseMs: 20_000, bytesPerMs: 2000 };

/** Downloads a blob from peers into a file that must not exist yet. Returns false if no peer provided it. */
export type PeerFetch = (blob: Descriptor, download: Download) => Promise<boolean>;

export class ImagePeers {
  readonly #options: ImagePeersOptions;
  /** The blobs of each public image that this node is pulling. */
  readonly #pulls = new Set<readonly Descriptor[]>();

  constructor(options: ImagePeersOptions) {
    this.#options = options;
  }

  isPulling(digest: string): boolean {
    return [...this.#pulls].some((blobs) => blobs.some((blob) => blob.digest === digest));
  }

  /** Runs the pull of a public image, and gives it a function that downloads blobs from other nodes. */
  async during(
    manifest: FoundManifest,
    signal: AbortSignal,
    pull: (fromPeers: PeerFetch) => Promise<void>,
  ): Promise<void> {
    const { clock = systemClock } = this.#options;
    const { config, layers } = parseManifest(manifest.bytes);
    const blobs = [config, ...layers];
    // Record the pull first. After the lookup, the API server sends other nodes here.
    this.#pulls.add(blobs);
    try {
      const peers = await this.#lookUp(manifest.digest, signal);
      const untilMs =
        clock.monotonicMs() + patience.baseMs + sumBy(blobs, ({ size }) => size) / patience.bytesPerMs;
      await pull(async (blob, download) => {
        let left = peers;
        const attempt = async (): Promise<'done' | 'failed' | undefined> => {
          const result = await this.#fetch(left, blob, download);
          if (result === 'done') return result;
          left = result;
          return left.length === 0 ? 'failed' : undefined;
        };
        const timeoutMs = Math.max(0, untilMs - clock.monotonicMs());
        return (await poll(attempt, { clock, intervalMs: retryMs, timeoutMs })) === 'done';
      });
    } finally {
      this.#pulls.delete(blobs);
    }
  }

  /** Returns no nodes if the lookup fails. */
  async #lookUp(digest: string, signal: AbortSignal): Promise<AgentEndpoint[]> {
    const { client, node, logger } = this.#options;
    const path = withQuery(objectPath(Node, { name: node }, 'imagepeers'), { digest });
    try {
      const { items } = (await client.raw(path, { signal })) as { items: AgentEndpoint[] };
      return items;
    } catch (error) {
      logger.debug(
        { digest, err: error },
        'failed to look up other nodes from which to download the image; using the registry instead',
      );
      return [];
    }
  }

  /** Tries each peer once. If none provides the blob, returns those that may do so later. */
  async #fetch(
    peers: readonly AgentEndpoint[],
    blob: Descriptor,
    download: Download,
  ): Promise<'done' | AgentEndpoint[]> {
    const busy: AgentEndpoint[] = [];
    for (const peer of peers) {
      try {
        await this.#fetchFrom(peer, blob, download);
        return 'done';
      } catch (error) {
        download.signal.throwIfAborted();
        const about = { peer: peer.metadata.name, digest: blob.digest, err: error };
        if (hasReason(error, 'TooManyRequests')) busy.push(peer);
        else this.#options.logger.info(about, 'failed to download image blob from peer node');
        await rm(download.path, { force: true });
      }
    }
    return busy;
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
