/**
 * Serves image blobs to other nodes at `GET /blobs/<digest>`. Only blobs of public images are served. An
 * image pulled with a tenant's credentials must come from the registry, which checks the credentials.
 */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { isDigest } from '../../api/kinds/tasks/image-digest.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { type HttpReply, type HttpServer, sendAll } from '../../client/transport/http-server.ts';
import { reusableBlobs } from './blob-access.ts';
import { blobPath } from './image-store.ts';
import type { ImagePeers } from './registry/image-peers.ts';

/**
 * The maximum number of blobs that this node sends to other nodes concurrently. The limit protects this
 * node's own workloads. Further requests are rejected, and the requesting node tries another node or waits.
 */
const uploadsAtOnce = 4;

export class BlobUploads {
  readonly #directory: string;
  readonly #peers: Pick<ImagePeers, 'isPulling'> | undefined;
  #inFlight = 0;

  constructor(directory: string, peers?: Pick<ImagePeers, 'isPulling'>) {
    this.#peers = peers;
    this.#directory = directory;
  }

  serve(server: HttpServer): void {
    server.get<{ Params: { digest: string } }>('/blobs/:digest', ({ params }, reply) =>
      this.#send(params.digest, reply),
    );
  }

  async #send(digest: string, reply: HttpReply): Promise<void> {
    if (!isDigest(digest)) throw new ApiError('BadRequest', 'invalid blob digest: expected a sha256 digest');
    if (this.#inFlight >= uploadsAtOnce)
      throw new ApiError(
        'TooManyRequests',
        `this node is already sending ${uploadsAtOnce} image blobs to other nodes, which is the limit; try again later`,
      );
    this.#inFlight++;
    try {
      const path = blobPath(this.#directory, digest);
      const isPulling = this.#peers?.isPulling(digest);
      // Look for the file first. Peers poll for a missing blob, and the access check reads every image.
      const found = await stat(path).catch(() => undefined);
      const file =
        found && (await reusableBlobs({ directory: this.#directory })).has(digest) ? found : undefined;
      if (!file && isPulling)
        throw new ApiError(
          'TooManyRequests',
          `this node is still downloading blob ${digest}; try again later`,
        );
      if (!file)
        throw new ApiError(
          'NotFound',
          `blob ${digest} is not on this node, or belongs to an image that requires registry credentials and so is not shared with other nodes`,
        );
      reply.headers({ 'content-type': 'application/octet-stream', 'content-length': file.size });
      await sendAll(reply, createReadStream(path));
    } finally {
      this.#inFlight--;
    }
  }
}
