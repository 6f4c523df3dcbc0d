/** Stops the upload of a layer that cannot fit into the namespace's quota, before it fills the registry's volume. */
import { imageStorageResource, shownAmount } from '../../kinds/quotas/quota-usage.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { ApiRequest } from '../http/request.ts';
import type { QuotaRoom } from '../writes/quota-guard.ts';

export class LimitedUpload {
  readonly #room: QuotaRoom | undefined;
  readonly #request: ApiRequest;
  /** Set when the body exceeds the quota. */
  refusal: ApiError | undefined;

  constructor(room: QuotaRoom | undefined, request: ApiRequest) {
    this.#room = room;
    this.#request = request;
  }

  /** Yields the body while it fits. Reads the rest too, because a client sees a refusal only after it has sent all. */
  async *chunks(): AsyncGenerator<Buffer> {
    const [room, request] = [this.#room, this.#request];
    const freeBytes = room ? Math.max(0, room.hard - room.used) : Number.POSITIVE_INFINITY;
    // A client that sends a layer in several requests states the offset of each.
    let bytes = Number(/^\d+/.exec(request.headers['content-range'] ?? '')?.[0] ?? 0);
    for await (const chunk of request.bodyStream?.() ?? [request.body]) {
      bytes += chunk.length;
      if (bytes <= freeBytes) yield chunk;
    }
    if (!room || bytes <= freeBytes) return;
    const shown = (amount: number): string =>
      `${imageStorageResource}=${shownAmount(imageStorageResource, amount)}`;
    this.refusal = new ApiError(
      'Forbidden',
      `exceeded quota: ${room.quota}, requested: ${shown(bytes)}, used: ${shown(room.used)}, limited: ${shown(room.hard)}; free space with 'gantry image delete' or 'gantry image prune --stored'`,
    );
    throw this.refusal;
  }
}
