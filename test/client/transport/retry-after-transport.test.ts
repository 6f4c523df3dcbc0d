/** Tests retries after HTTP 429, on a virtual clock. */
import { expect, test } from 'vitest';
import { RetryAfterTransport } from '../../../client/transport/retry-after-transport.ts';
import type { Transport, TransportAnswer, TransportRequest } from '../../../client/transport/transport.ts';
import { VirtualClock } from '../../../lib/clock.ts';

const request: TransportRequest = { method: 'POST', path: '/apis', headers: {}, body: '{}' };

/** Responds with 429 to the first `refusals` requests and accepts the rest. */
class BusyServer implements Transport {
  sent = 0;
  readonly #refusals: number;
  readonly #headers: Record<string, string>;

  constructor(refusals: number, headers: Record<string, string> = { 'retry-after': '2' }) {
    this.#refusals = refusals;
    this.#headers = headers;
  }

  async request(): Promise<TransportAnswer> {
    const isBusy = this.sent++ < this.#refusals;
    return isBusy
      ? { status: 429, headers: this.#headers, body: Buffer.from('busy') }
      : { status: 201, headers: {}, body: Buffer.from('done') };
  }

  async stream() {
    const { body, ...head } = await this.request();
    return {
      ...head,
      chunks: (async function* () {
        yield body;
      })(),
    };
  }

  close(): void {}
}

const noJitter = { next: () => 0 };

test('a throttled request is retried after the Retry-After delay', async () => {
  const clock = new VirtualClock();
  const server = new BusyServer(2);
  const answer = new RetryAfterTransport(server, clock, noJitter).request(request);
  await clock.advance(1999);
  expect(server.sent).toBe(1);
  await clock.advance(1);
  expect(server.sent).toBe(2);
  await clock.advance(2000);
  expect((await answer).status).toBe(201);
  expect(server.sent).toBe(3);
});

test('a throttled stream is retried', async () => {
  const clock = new VirtualClock();
  const opened = new RetryAfterTransport(new BusyServer(1), clock, noJitter).stream(request);
  await clock.advance(2000);
  const chunks: string[] = [];
  for await (const chunk of (await opened).chunks) chunks.push(chunk.toString());
  expect(chunks).toEqual(['done']);
});

test('the caller gets the 429 after ten retries', async () => {
  const clock = new VirtualClock();
  const server = new BusyServer(Number.POSITIVE_INFINITY);
  const answer = new RetryAfterTransport(server, clock, noJitter).request(request);
  await clock.advance(60_000);
  expect((await answer).status).toBe(429);
  expect(server.sent).toBe(11);
});

test('a 429 is not retried if Retry-After is missing or too long', async () => {
  const clock = new VirtualClock();
  const refusals: Record<string, string>[] = [
    {},
    { 'retry-after': '31' },
    { 'retry-after': 'Fri, 31 Dec 2100 23:59:59 GMT' },
  ];
  for (const headers of refusals) {
    const server = new BusyServer(1, headers);
    expect((await new RetryAfterTransport(server, clock, noJitter).request(request)).status).toBe(429);
    expect(server.sent).toBe(1);
  }
});

test('aborting during the retry delay fails the request immediately and sends no retry', async () => {
  const clock = new VirtualClock();
  const server = new BusyServer(1);
  const abort = new AbortController();
  const answer = new RetryAfterTransport(server, clock, noJitter).request({
    ...request,
    signal: abort.signal,
  });
  await clock.advance(1000);
  abort.abort();
  await expect(answer).rejects.toMatchObject({ reason: 'Timeout' });
  expect(server.sent).toBe(1);
  expect(clock.pendingTimers).toBe(0);
});

test('jitter adds up to half of the Retry-After delay', async () => {
  const clock = new VirtualClock();
  const server = new BusyServer(1);
  const answer = new RetryAfterTransport(server, clock, { next: () => 0.5 }).request(request);
  await clock.advance(2499);
  expect(server.sent).toBe(1);
  await clock.advance(1);
  expect((await answer).status).toBe(201);
});
