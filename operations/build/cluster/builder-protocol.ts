/**
 * The messages between a client and the builder in its task. They travel over the task's standard streams, so the API
 * server stores neither the build context nor the secrets.
 *
 * The client writes frames, each after its length: first the order as JSON, and on request the context as a
 * compressed tar archive, which an empty frame ends. The builder writes one report in JSON on each line.
 */
import type { Status } from '../../../api/meta/api-error.ts';
import type { BuildRequest, BuiltImage } from '../build-request.ts';

/** A builder refuses an order with another version, because it would ignore settings that it does not know. */
export const protocolVersion = 1;

/** Where the builder's task mounts the cache. */
export const cachePath = '/cache';

export interface BuildOrder {
  version: number;
  dockerfile: string;
  settings: Pick<
    BuildRequest,
    'context' | 'tags' | 'buildArgs' | 'labels' | 'target' | 'platform' | 'network' | 'noCache' | 'pull'
  >;
  secrets: { id: string; base64: string }[];
  /** The logins for the registries of base images, as in Docker's config.json. */
  auths: Record<string, unknown>;
}

export type BuildReport =
  | { type: 'output'; line: string }
  /** Asks for the files that these sources of COPY match. */
  | { type: 'sources'; sources: readonly string[] }
  | { type: 'built'; image: BuiltImage }
  | { type: 'failed'; status: Status };

const headerBytes = 4;

export function frameOf(payload: Buffer): Buffer {
  const header = Buffer.alloc(headerBytes);
  header.writeUInt32BE(payload.length);
  return Buffer.concat([header, payload]);
}

/** Yields the payload of each complete frame. */
export async function* readFrames(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer, undefined> {
  let pending: Buffer = Buffer.alloc(0);
  for await (const chunk of input) {
    pending = Buffer.concat([pending, chunk]);
    while (pending.length >= headerBytes && pending.length >= headerBytes + pending.readUInt32BE()) {
      const end = headerBytes + pending.readUInt32BE();
      yield pending.subarray(headerBytes, end);
      pending = pending.subarray(end);
    }
  }
}
