/**
 * Sends the writes of one event loop turn in one HTTP request, which saves both sides CPU time (design 0089).
 *
 * Invariant: each write keeps its own outcome. A group has the writes of only one namespace, so that a slow admission
 * webhook or an expensive object delays no other tenant.
 */
import { type Clock, systemClock } from '../../lib/clock.ts';
import { addToGroup } from '../../lib/group-by.ts';
import type {
  Transport,
  TransportAnswer,
  TransportHead,
  TransportRequest,
  TransportStream,
} from './transport.ts';

interface Member {
  request: TransportRequest;
  resolve: (answer: Promise<TransportAnswer>) => void;
}

const groupSize = { min: 3, max: 50 };
/** Keeps a full group below the API server's limit for a request body. */
const maxBodyLength = 16_384;
/** How long writes are sent alone after a server has refused a group. The server may be upgraded meanwhile. */
const refusalMs = 60_000;
const collectionOrObject =
  /^\/(?:api|apis\/[^/]+)\/[^/]+\/namespaces\/([^/?]+)\/(?!status|finalize)[^/?]+(\/[^/?]+(?:\/status)?)?(?:\?|$)/;

export class GroupingTransport implements Transport {
  readonly #inner: Transport;
  readonly #clock: Clock;
  readonly #waiting = new Map<string, Member[]>();
  #refusedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(inner: Transport, clock: Clock = systemClock) {
    this.#inner = inner;
    this.#clock = clock;
  }

  request(request: TransportRequest): Promise<TransportAnswer> {
    const namespace = groupOf(request);
    if (namespace === undefined || this.#clock.monotonicMs() < this.#refusedUntilMs)
      return this.#inner.request(request);
    if (this.#waiting.size === 0) setImmediate(() => this.#flush());
    return new Promise((resolve) => addToGroup(this.#waiting, namespace, { request, resolve }));
  }

  stream(request: TransportRequest): Promise<TransportStream> {
    return this.#inner.stream(request);
  }

  close(): void {
    this.#inner.close();
  }

  #flush(): void {
    for (const members of this.#waiting.values()) {
      while (members.length >= groupSize.min) {
        const group = members.splice(0, groupSize.max);
        const sent = this.#send(group.map(({ request }) => request));
        for (const [at, { request, resolve }] of group.entries())
          resolve(sent.then((answers) => answers?.[at] ?? this.#inner.request(request)));
      }
      for (const { request, resolve } of members) resolve(this.#inner.request(request));
    }
    this.#waiting.clear();
  }

  /** Returns undefined if the server has refused the group, and so has run none of its writes. */
  async #send(group: readonly TransportRequest[]): Promise<TransportAnswer[] | undefined> {
    const requests = group.map(({ method, path, headers, body }) => ({
      method,
      path,
      contentType: headers['content-type'],
      text: body,
    }));
    const answer = await this.#inner.request({
      method: 'POST',
      path: '/apis/gantry.dev/v1/transactions',
      headers: { ...group[0]!.headers, 'content-type': 'application/json' },
      body: JSON.stringify({ requests }),
      isRepeatable: group.every(({ isRepeatable }) => isRepeatable),
    });
    if ([400, 403, 404, 413].includes(answer.status)) {
      this.#refusedUntilMs = this.#clock.monotonicMs() + refusalMs;
      return undefined;
    }
    if (answer.status !== 200) return group.map(() => answer);
    const { responses } = JSON.parse(answer.body.toString()) as {
      responses: (TransportHead & { text: string })[];
    };
    return responses.map(({ status, headers, text }) => ({ status, headers, body: Buffer.from(text) }));
  }
}

/** Returns the namespace of a small write to one object. A request that can be canceled is sent alone. */
function groupOf({ method, path, body, signal, deadlineMs }: TransportRequest): string | undefined {
  if (typeof body !== 'string' || body.length > maxBodyLength || signal || deadlineMs) return undefined;
  const [, namespace, object] = collectionOrObject.exec(path) ?? [];
  return (method === 'POST') === (object === undefined) ? namespace : undefined;
}
