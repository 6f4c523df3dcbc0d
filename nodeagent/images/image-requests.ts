/**
 * The node agent's HTTP API for administrators to manage images:
 *
 *   GET  /images                      list images with their sizes and the tasks that use them
 *   PUT  /images?name=…               load the archive in the request body
 *   GET  /images/archive?reference=…  export an image as an archive
 *   GET  /images/config?digest=…      return an image's configuration
 *   POST /images/pull?reference=…     pull an image with the node's credentials
 *   POST /images/prune                remove unused images
 *
 * With `progress=true`, loads and pulls stream JSON lines: `{"progress": "…"}` updates, followed by the
 * result or `{"error": <Status>}`.
 */
import { randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { isDigest } from '../../api/kinds/tasks/image-digest.ts';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import {
  type HttpReply,
  type HttpRequest,
  type HttpServer,
  queryOf,
  sendAll,
} from '../../client/transport/http-server.ts';
import type { Clock } from '../../lib/clock.ts';
import { ifMissing } from '../../lib/errors.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';
import { exportImage } from './archives/image-export.ts';
import { type LoadOptions, loadImage } from './archives/image-load.ts';
import { writeStoreFile } from './atomic-file.ts';
import type { ImageCollector } from './image-collector.ts';
import type { ImagePuller } from './image-puller.ts';
import { findImage, imageAt, listImages } from './image-store.ts';
import { type ProgressReporter, silentReport } from './progress-report.ts';

/**
 * One use of an image by a task. `user` identifies the task as `namespace/task`, and `reference` is the image
 * reference in the task's spec.
 */
export interface ImageUse {
  user: string;
  reference: string;
}

export interface ImageRequestsOptions {
  directory: string;
  puller: Pick<ImagePuller, 'pull'>;
  collector: Pick<ImageCollector, 'prune'>;
  uses: () => ImageUse[];
  onChange: () => void;
  clock: Clock;
}

/** The minimum interval between progress messages that differ only in their numbers. */
const progressMs = 500;

export class ImageRequests {
  readonly #options: ImageRequestsOptions;

  constructor(options: ImageRequestsOptions) {
    this.#options = options;
  }

  serve(server: HttpServer): void {
    const { directory, puller, collector, onChange } = this.#options;
    const path = '/images';
    server.get(path, async () => ({ store: await storeId(directory), items: await this.#list() }));
    server.put(path, (request, reply) => {
      const name = queryOf(request).get('name');
      return this.#respondWithProgress(reply, async (report) => ({
        items: await this.#load(request.raw, { report, ...(name === null ? {} : { name }) }),
      }));
    });
    server.get(`${path}/archive`, async (request, reply) => {
      const query = queryOf(request);
      const format = query.get('format') === 'docker-archive' ? 'docker-archive' : 'oci-archive';
      // The callback must not resolve until the archive has been sent, because `exportImage` then deletes the
      // temporary archive file.
      await exportImage(directory, { reference: referenceIn(request), format }, (archive) =>
        sendAll(reply.type('application/x-tar'), createReadStream(archive)),
      );
    });
    server.get(`${path}/config`, async (request) => {
      const digest = queryOf(request).get('digest') ?? '';
      const image = isDigest(digest) && (await imageAt(directory, digest));
      if (!image) throw new ApiError('NotFound', `image ${digest} is not on the node`);
      return image.config;
    });
    server.post(`${path}/pull`, async (request, reply) => {
      await this.#respondWithProgress(reply, (report) => puller.pull(referenceIn(request), report));
      onChange();
    });
    server.post(`${path}/prune`, async () => {
      const pruned = await collector.prune();
      onChange();
      return pruned;
    });
  }

  async #list() {
    const { directory, uses } = this.#options;
    const images = await listImages(directory);
    const users = new Map<string, Set<string>>();
    for (const { user, reference } of uses()) {
      const digest = (await findImage(directory, reference))?.digest ?? '';
      users.set(digest, (users.get(digest) ?? new Set()).add(user));
    }
    return images.map((image) => ({ ...image, users: [...(users.get(image.digest) ?? [])].sort() }));
  }

  async #respondWithProgress(
    reply: HttpReply,
    work: (report: ProgressReporter) => Promise<object>,
  ): Promise<void> {
    if (queryOf(reply.request).get('progress') !== 'true') {
      reply.send(await work(silentReport));
      return;
    }
    const lines = new PassThrough();
    reply.type('application/x-ndjson').send(lines);
    const { clock } = this.#options;
    let [lastStep, lastStepMs] = ['', 0];
    const report: ProgressReporter = (progress) => {
      const step = progress.replace(/\d+/g, '');
      if (step === lastStep && clock.monotonicMs() - lastStepMs < progressMs) return;
      [lastStep, lastStepMs] = [step, clock.monotonicMs()];
      lines.write(`${JSON.stringify({ progress })}\n`);
    };
    const answer = await work(report).catch((error: unknown) => ({ error: asApiError(error).toStatus() }));
    lines.end(`${JSON.stringify(answer)}\n`);
  }

  async #load(request: IncomingMessage, options: LoadOptions) {
    const { directory, onChange } = this.#options;
    const uploads = join(directory, 'tmp');
    const archive = join(uploads, `${randomUUID()}.tar`);
    await mkdir(uploads, { recursive: true, mode: 0o755 });
    try {
      await pipeToFile(request, archive, { through: counted(request, options), mode: 0o600 });
      const items = await loadImage(directory, archive, options);
      onChange();
      return items;
    } finally {
      await rm(archive, { force: true });
    }
  }
}

/** Returns a stream transform that passes the upload through and reports how many bytes have arrived. */
function counted({ headers }: IncomingMessage, { report = silentReport }: LoadOptions) {
  const length = Number(headers['content-length'] ?? 0);
  return async function* (chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let bytes = 0;
    for await (const chunk of chunks) {
      bytes += chunk.length;
      report(`${formatMebibytes(bytes)}${length > 0 ? ` of ${formatMebibytes(length)}` : ''} sent`);
      yield chunk;
    }
  };
}

/**
 * Returns the image store's unique ID. Agents on one machine may share a store, and clients use the ID to
 * detect that.
 */
async function storeId(directory: string): Promise<string> {
  const path = join(directory, 'store-id');
  const known = await readFile(path, 'utf8').catch(ifMissing(undefined));
  if (known !== undefined) return known;
  await writeStoreFile(directory, path, randomUUID());
  return readFile(path, 'utf8');
}

function referenceIn(request: HttpRequest): string {
  return queryOf(request).get('reference') ?? '';
}
