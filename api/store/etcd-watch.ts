/**
 * An etcd watch that survives reconnects without losing or repeating events. Each rule below avoids a fault
 * that was observed in the etcd3 package's own watcher or in etcd 3.4.23.
 *
 * - The watch's position advances only when it delivers events, never because of the revision in a response
 *   header. Events that were already delivered are dropped.
 * - etcd may split a response into fragments. They are joined before any event is delivered.
 * - The watch fails with Expired if its start revision was compacted, if etcd's revision has gone backward,
 *   or if a different etcd cluster responds.
 * - After delivering revision 100, the watch reconnects at 100, not at 101. If etcd had compacted at exactly
 *   101, it would accept a watch from 101 but could omit that revision's delete events.
 * - Reconnecting at 100 also makes etcd resend the last delivered event. If newer events arrive without it,
 *   etcd was restored from a backup and is reusing revision numbers. The watch then fails with Expired.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Etcd3, IDuplexStream, IWatchRequest, IWatchResponse } from 'etcd3';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { ApiError, asApiError } from '../meta/api-error.ts';
import type { KeySpace } from './etcd-codec.ts';
import type { EtcdEndpoints } from './etcd-endpoints.ts';
import type { Revision, StoreEvent, Watch, WatchHandler } from './store.ts';
import { expired } from './store-errors.ts';
import { eventRevision } from './store-event.ts';

type Stream = IDuplexStream<IWatchRequest, IWatchResponse>;

export interface EtcdWatchOptions {
  endpoints: EtcdEndpoints;
  keys: KeySpace;
  prefix: string;
  fromRevision: Revision;
  handler: WatchHandler;
  clock: Clock;
  logger: Logger;
}

const reconnectPauseMs = 20;
/**
 * The number of consecutive revision regressions after which the watch concludes that etcd has lost data. A
 * regression means that etcd reports an older revision than the watch has already delivered. A single
 * regression may just come from a lagging etcd member.
 */
const maxRegressions = 6;

export class EtcdWatch implements Watch {
  readonly #options: EtcdWatchOptions;
  readonly #loop: Loop;
  /** The next revision that this watch has to deliver to its handler. */
  #next: Revision;
  /**
   * The last revision that this watch delivered, used to detect data loss. If etcd keeps reporting a lower
   * revision after a reconnect, it has lost writes, for example in a restore from backup. The watch then
   * fails with Expired.
   */
  #seen: Revision = 0;
  #last: StoreEvent | undefined;
  /**
   * False after a reconnect, until the watch has ruled out that etcd was restored from a backup in the
   * meantime. A restored etcd reuses revision numbers for different writes. The watch rules this out when
   * etcd resends the last delivered event unchanged. If no event was delivered yet, there is nothing to check
   * and this stays true.
   */
  #isSameHistory = true;
  #clusterId: string | undefined;
  #regressions = 0;
  #stream: Stream | undefined;
  #fragments: StoreEvent[] = [];
  #ended = false;

  constructor(options: EtcdWatchOptions) {
    this.#options = options;
    this.#next = Math.max(1, options.fromRevision);
    this.#loop = new Loop({
      name: 'etcd-watch',
      intervalMs: reconnectPauseMs,
      backoff: { baseMs: 50, maxMs: 2_000 },
      clock: options.clock,
      logger: options.logger,
      step: () => this.#followOnce(),
    }).start();
  }

  cancel(): void {
    this.#ended = true;
    this.#stream?.cancel();
    void this.#loop.stop();
  }

  fail(error: ApiError): void {
    if (this.#ended) return;
    this.cancel();
    this.#options.handler.onError(error);
  }

  /** Runs one watch stream until it ends. Throws if etcd did not create the watch. */
  async #followOnce(): Promise<void> {
    const { endpoints } = this.#options;
    const stream = await endpoints.follow((client: Etcd3, call) => client.watchClient.watch(call));
    this.#stream = stream;
    this.#fragments = [];
    this.#isSameHistory = this.#last === undefined;
    let created = false;
    const failure = await new Promise<unknown>((resolve) => {
      stream.on('data', (response) => {
        if (this.#ended) return;
        created ||= response.created && !response.canceled && this.#checkOrigin(response);
        if (created || response.canceled) this.#onResponse(response);
        if (!created || response.canceled) stream.cancel();
      });
      stream.on('error', resolve);
      stream.on('end', () => resolve(undefined));
      stream.write({ create_request: this.#createRequest() });
      if (this.#ended) stream.cancel();
    });
    if (this.#ended) return;
    endpoints.leave(stream);
    if (!created) throw new ApiError('ServiceUnavailable', 'failed to create a watch in etcd', {}, failure);
  }

  #createRequest(): NonNullable<IWatchRequest['create_request']> {
    const { keys, prefix } = this.#options;
    return {
      ...keys.range(prefix),
      start_revision: String(Math.max(1, this.#next - 1)),
      fragment: true,
    };
  }

  /**
   * Returns whether the response comes from the same etcd cluster as earlier responses and is not out of
   * date. A response is out of date if its revision is older than the last delivered revision.
   */
  #checkOrigin({ header }: IWatchResponse): boolean {
    this.#clusterId ??= header.cluster_id;
    const isOther = header.cluster_id !== this.#clusterId;
    if (!isOther && Number(header.revision) >= this.#seen) {
      this.#regressions = 0;
      return true;
    }
    if (isOther || ++this.#regressions >= maxRegressions) {
      this.fail(new ApiError('Expired', `etcd no longer has revision ${this.#seen}: list again`));
    }
    return false;
  }

  #onResponse(response: IWatchResponse): void {
    if (response.canceled) {
      const compactRevision = Number(response.compact_revision);
      if (compactRevision > 0) this.fail(expired(this.#next, compactRevision));
      else this.#options.logger.warn({ reason: response.cancel_reason }, 'etcd cancelled the watch');
      return;
    }
    for (const each of response.events) {
      const event = this.#options.keys.event(each);
      if (eventRevision(event) < this.#next) this.#isSameHistory ||= isDeepStrictEqual(event, this.#last);
      else if (this.#isSameHistory) this.#fragments.push(event);
      else
        this.fail(
          new ApiError(
            'Expired',
            'etcd was restored to an older state: list the objects again and restart the watch',
          ),
        );
    }
    if (this.#ended) return;
    if (!response.fragment && this.#fragments.length > 0) this.#deliver();
  }

  #deliver(): void {
    const events = this.#fragments;
    this.#last = events.at(-1)!;
    const last = eventRevision(this.#last);
    this.#fragments = [];
    this.#seen = last;
    this.#next = last + 1;
    try {
      this.#options.handler.onEvents(events, last);
    } catch (error) {
      this.fail(asApiError(error));
    }
  }
}
