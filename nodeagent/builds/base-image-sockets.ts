/**
 * Gives builders their base images (design 0128). The node pulls them with its mirrors, proxy, CAs and logins, none of
 * which the builder sees. Each builder has its own Unix socket:
 *
 *   POST /pull?reference=…&always=true   returns the `digest` of the manifest when the image is on the node
 *   GET  /blobs/DIGEST                   returns the manifest, the configuration or a layer of the last image
 *
 * Invariant: a builder can read only the images that the node would run for its task.
 */
import { once } from 'node:events';
import { mkdir, open, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { normalReference } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { undefinedIfCode } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { shortSocketAddress } from '../../lib/socket-path.ts';
import { lookUpImageName } from '../images/image-names.ts';
import type { ImagePuller, ImageRequest } from '../images/image-puller.ts';
import { blobPath, blobsOf } from '../images/image-store.ts';

export interface Builder extends Pick<ImageRequest, 'owner' | 'logins' | 'onEvent'> {
  images: Pick<ImagePuller, 'ensure'>;
  imageDirectory: string;
}

/** Limits the files and the memory that one builder can hold in the agent. */
const maxRequests = 4;

export class BaseImageSockets {
  readonly #closers = new Map<string, () => Promise<void>>();

  /** Listens at `path`, in place of the builder's earlier socket. */
  async open(path: string, builder: Builder): Promise<void> {
    await this.close(builder.owner);
    await mkdir(dirname(path), { recursive: true, mode: 0o711 });
    await rm(path, { force: true });
    const requests = new BuilderRequests(builder);
    const server = createServer((request, response) => void requests.answer(request, response)).unref();
    server.maxConnections = maxRequests;
    server.on('connection', (socket) => socket.unref()).on('error', () => {});
    const { address, release } = await shortSocketAddress(path);
    this.#closers.set(builder.owner, async () => {
      server.close().closeAllConnections();
      await release();
    });
    await once(server.listen(address), 'listening');
  }

  async close(owner: string): Promise<void> {
    const close = this.#closers.get(owner);
    this.#closers.delete(owner);
    await close?.();
  }
}

class BuilderRequests {
  readonly #builder: Builder;
  readonly #pulls = new InFlightLimit(1);
  #blobs: readonly string[] = [];
  #active = 0;

  constructor(builder: Builder) {
    this.#builder = builder;
  }

  async answer({ method, url = '' }: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      if (++this.#active > maxRequests)
        throw new ApiError('TooManyRequests', `a builder may have ${maxRequests} requests in progress`);
      const { pathname, searchParams } = new URL(url, 'http://node');
      if (method !== 'POST' || pathname !== '/pull') return await this.#sendBlob(pathname, response);
      const digest = await this.#pulls.run(() => this.#pull(searchParams));
      this.#blobs = await blobsOf(this.#builder.imageDirectory, digest);
      response.end(JSON.stringify({ digest }));
    } catch (error) {
      const problem = asApiError(error);
      if (response.headersSent) response.destroy();
      else response.writeHead(problem.status).end(JSON.stringify(problem.toStatus()));
    } finally {
      this.#active--;
    }
  }

  async #pull(query: URLSearchParams): Promise<string> {
    const { images, imageDirectory, ...request } = this.#builder;
    const image = normalReference(query.get('reference') ?? '');
    if (image === undefined) throw new ApiError('BadRequest', 'reference must be the name of an image');
    const isLoaded = (await lookUpImageName(imageDirectory, image))?.origin === 'loaded';
    const policy = query.get('always') === 'true' && !isLoaded ? 'Always' : 'IfNotPresent';
    for (;;) {
      let wake = (): void => {};
      const ended = new Promise<void>((resolve) => (wake = resolve));
      const answer = await images.ensure({ ...request, image, policy, wake });
      if (answer.state === 'ready') return answer.image.digest;
      if (answer.reason !== 'ContainerCreating') throw new ApiError('BadRequest', answer.message);
      await ended;
    }
  }

  async #sendBlob(path: string, response: ServerResponse): Promise<void> {
    const digest = this.#blobs.find((each) => path === `/blobs/${each}`);
    const file =
      digest && (await open(blobPath(this.#builder.imageDirectory, digest)).catch(undefinedIfCode('ENOENT')));
    if (!file) throw new ApiError('NotFound', `the node's copy of the base image has no ${path}`);
    await pipeline(file.createReadStream({ highWaterMark: 1024 ** 2 }), response);
  }
}
