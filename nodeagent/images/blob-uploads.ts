/**
 * Gives other nodes what images are made of, by digest: `GET /blobs/<digest>`. Only what belongs to an image that
 * everybody on this node may use; what a tenant pulled with a login of his own is got from the registry, which
 * asks for it.
 */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { isDigest } from '../../api/kinds/tasks/image-digest.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { type HttpReply, type HttpServer, sendAll } from '../../client/transport/http-server.ts';
import { readAccess } from './image-access.ts';
import { blobPath, blobsOf, listImages } from './image-store.ts';

/** The node has work of its own: who is refused asks elsewhere. */
const uploadsAtOnce = 4;

export class BlobUploads {
  readonly #directory: string;
  #underWay = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  serve(server: HttpServer): void {
    server.get<{ Params: { digest: string } }>('/blobs/:digest', ({ params }, reply) =>
      this.#send(params.digest, reply),
    );
  }

  async #send(digest: string, reply: HttpReply): Promise<void> {
    if (!isDigest(digest)) throw new ApiError('BadRequest', 'a blob is asked for by its sha256 digest');
    if (this.#underWay >= uploadsAtOnce)
      throw new ApiError('TooManyRequests', 'this node sends as many blobs as it can at once');
    this.#underWay++;
    try {
      const path = blobPath(this.#directory, digest);
      const file = (await this.#isOpen(digest)) ? await stat(path).catch(() => undefined) : undefined;
      if (!file) throw new ApiError('NotFound', `no image of this node that is for everybody has ${digest}`);
      reply.headers({ 'content-type': 'application/octet-stream', 'content-length': file.size });
      await sendAll(reply, createReadStream(path));
    } finally {
      this.#underWay--;
    }
  }

  async #isOpen(digest: string): Promise<boolean> {
    for (const image of await listImages(this.#directory)) {
      if (!(await blobsOf(this.#directory, image.digest)).includes(digest)) continue;
      if ((await readAccess(this.#directory, image.digest)) === 'everybody') return true;
    }
    return false;
  }
}
