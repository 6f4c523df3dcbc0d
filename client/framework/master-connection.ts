/**
 * A connection to a Mesos master: the event stream of a subscription, and separate requests for calls.
 * Follows redirects from a non-leading master to the leader.
 */
import { type ClientRequest, request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { readAll } from '../../lib/read-all.ts';
import { Watchdog } from '../../lib/watchdog.ts';
import type { SchedulerCall, SchedulerEvent } from '../mesos/messages.ts';
import { RecordReader } from '../mesos/record-io.ts';

export interface MasterAccess {
  /** The credentials as `principal:secret`, if the master requires authentication. */
  credentials?: string;
  /** The PEM-encoded CA certificate, if a private CA issued the master's certificate. */
  ca?: string;
  clock: Clock;
}

const path = '/api/v1/scheduler';
const maxRedirects = 5;
/**
 * How long to wait for the Mesos master to respond to a request. This is also how long a new event stream
 * from the Mesos master may stay silent, until the master announces its heartbeat interval.
 */
const deadlineMs = 30_000;
const missedHeartbeats = 4;

export class MasterConnection {
  readonly #access: MasterAccess;
  #url: string;
  #streamId = '';

  /** `url` is the master's base URL, such as `http://127.0.0.1:5050`. */
  constructor(url: string, access: MasterAccess) {
    this.#url = url;
    this.#access = access;
  }

  /**
   * Yields events until the Mesos master closes the stream. Throws ApiError on failure, including missed
   * heartbeats. Some errors, such as BadRequest, are permanent and should not be retried.
   */
  async *subscribe(call: SchedulerCall, signal: AbortSignal): AsyncGenerator<SchedulerEvent> {
    const reply = await this.#leaderResponse(call, signal);
    this.#streamId = String(reply.headers['mesos-stream-id'] ?? '');
    const records = new RecordReader();
    const give = (): void =>
      void reply.destroy(new ApiError('Timeout', 'the Mesos master stopped sending heartbeats'));
    let watchdog = new Watchdog(this.#access.clock, deadlineMs, give);
    try {
      for await (const chunk of reply) {
        watchdog.touch();
        for (const record of records.read(chunk as Buffer)) {
          const event = JSON.parse(record.toString()) as SchedulerEvent;
          const interval = event.type === 'SUBSCRIBED' && event.subscribed.heartbeat_interval_seconds;
          if (interval) {
            watchdog.cancel();
            watchdog = new Watchdog(this.#access.clock, interval * 1000 * missedHeartbeats, give);
          }
          yield event;
        }
      }
    } catch (error) {
      if (!signal.aborted) throw new ApiError('ServiceUnavailable', messageOf(error), {}, error);
    } finally {
      watchdog.cancel();
      reply.destroy();
    }
  }

  /** Sends a call, and resolves when the master has accepted it. */
  async call(call: SchedulerCall): Promise<void> {
    const reply = await this.#send(call, { headers: { 'mesos-stream-id': this.#streamId } });
    const text = await readBody(reply);
    if ((reply.statusCode ?? 0) >= 300) throw responseError(reply, text);
  }

  async #leaderResponse(call: SchedulerCall, signal: AbortSignal): Promise<IncomingMessage> {
    for (let redirects = 0; redirects <= maxRedirects; redirects++) {
      const reply = await this.#send(call, { signal });
      if (reply.statusCode === 200) return reply;
      const text = await readBody(reply);
      const { location } = reply.headers;
      if (reply.statusCode !== 307 || !location) throw responseError(reply, text);
      this.#url = new URL(location, this.#url).origin;
    }
    throw new ApiError(
      'ServiceUnavailable',
      'too many redirects: the Mesos masters disagree about which one is the leader',
    );
  }

  #send(
    call: SchedulerCall,
    { headers = {}, signal }: { headers?: Record<string, string>; signal?: AbortSignal },
  ): Promise<IncomingMessage> {
    const { credentials, ca, clock } = this.#access;
    const url = new URL(path, this.#url);
    const body = JSON.stringify(call);
    const options = {
      method: 'POST',
      ...(ca === undefined ? {} : { ca }),
      ...(credentials === undefined ? {} : { auth: credentials }),
      headers: {
        'content-type': 'application/json',
        accept: 'application/json',
        'content-length': Buffer.byteLength(body),
        ...headers,
      },
    };
    return new Promise((resolve, reject) => {
      const outgoing: ClientRequest = (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, options);
      const limit = clock.after(deadlineMs, () =>
        outgoing.destroy(new Error('timed out waiting for a response from the Mesos master')),
      );
      // Handle the abort signal here instead of passing it in the request's `signal` option. With that
      // option, an abort after the response has completed would emit an error on a socket that has no error
      // listener.
      const abort = (): void => void outgoing.destroy();
      signal?.addEventListener('abort', abort, { once: true });
      outgoing.once('close', () => signal?.removeEventListener('abort', abort));
      outgoing.once('response', (reply) => {
        limit.cancel();
        resolve(reply);
      });
      outgoing.on('error', (error) => {
        limit.cancel();
        reject(new ApiError('ServiceUnavailable', `${this.#url}: ${error.message}`, {}, error));
      });
      if (signal?.aborted) abort();
      else outgoing.end(body);
    });
  }
}

async function readBody(reply: IncomingMessage): Promise<string> {
  return (await readAll(reply)).toString().trim();
}

function responseError({ statusCode = 0 }: IncomingMessage, message: string): ApiError {
  return ApiError.fromStatus(message ? { message } : {}, statusCode);
}
