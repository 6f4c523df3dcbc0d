/**
 * Stops writes to a replica of the registry whose elastic volume has no more room. Such a volume is a directory, so
 * nothing else would keep a push from filling the node's disk.
 */
import { imageRegistry } from '../../kinds/images/registry-names.ts';
import { names } from '../../kinds/names.ts';
import { diskShortageOf, isElastic, maxBytesOf } from '../../kinds/storage/elastic-volume.ts';
import { annotatedBytes, usedBytesAnnotation } from '../../kinds/storage/volume-size.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { ApiRequest } from '../http/request.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import type { Replica } from './registry-replicas.ts';

interface Target {
  cache: WatchCache;
  replica: Replica;
}

/** This is a 4xx error, because registry clients show only the status of a 5xx response. */
export function volumeFullError({ name }: Replica, diskShortage?: string): ApiError {
  const remedy = diskShortage
    ? 'delete other files there'
    : `expand pvc/${name} -n ${imageRegistry.namespace}`;
  return new ApiError(
    'RequestEntityTooLarge',
    `the image registry's volume is full${diskShortage ? `: ${diskShortage}` : ''}; an administrator can free space with 'gantry image prune --stored', or ${remedy}`,
  );
}

/** Calls `send`. Throws `volumeFullError` if the request stores data, and the room ends before its body does. */
export async function sendWhileRoomLasts<T>(
  target: Target,
  request: ApiRequest,
  send: (request: ApiRequest) => Promise<T>,
): Promise<T> {
  if (!['POST', 'PUT', 'PATCH'].includes(request.method)) return send(request);
  let refusal = refusalOf(target);
  if (refusal) throw refusal;
  async function* bodyStream(): AsyncGenerator<Buffer> {
    // Drain the rest, because a client reads a refusal only after sending everything.
    for await (const chunk of request.bodyStream!()) {
      refusal ??= refusalOf(target);
      if (!refusal) yield chunk;
    }
    if (refusal) throw refusal;
  }
  return send(request.bodyStream ? { ...request, bodyStream } : request).catch((error: unknown) => {
    throw refusal ?? error;
  });
}

function refusalOf({ cache, replica }: Target): ApiError | undefined {
  const { claim } = replica;
  const report = cache
    .kind(names.PersistentVolume)
    .get(claim.spec.volumeName ?? '')
    ?.fact(reportOf);
  const isFull = report && (report.shortage !== undefined || report.usedBytes >= maxBytesOf(claim));
  return isFull ? volumeFullError(replica, report.shortage) : undefined;
}

function reportOf(volume: AnyObject): { shortage: string | undefined; usedBytes: number } | false {
  const usedBytes = annotatedBytes(volume, usedBytesAnnotation) ?? 0;
  return isElastic(volume) && { shortage: diskShortageOf(volume), usedBytes };
}
