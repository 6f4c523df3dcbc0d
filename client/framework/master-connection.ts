/**
 * One connection to a master of Mesos: the stream of events that a subscription is answered with, and calls beside it.
 * Whoever does not lead says who does, and is left for that one.
 */
import { type ClientRequest, request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { Watchdog } from '../../lib/watchdog.ts';
import type { SchedulerCall, SchedulerEvent } from '../mesos/messages.ts';
import { RecordReader } from '../mesos/record-io.ts';

export interface MasterAccess {
  /** `principal:secret`, where the master asks for them. */
  credentials?: string;
  /** PEM, where the master's certificate is of an authority of its own. */
  ca?: string;
  clock: Clock;
}

const path = '/api/v1/scheduler';
const maxRedirects = 5;
/** For an answer, and for the next event at first; then the master says how often it gives a sign. */
const deadlineMs = 30_000;
const missedHeartbeats = 4;

export class MasterConnection {
  readonly #access: MasterAccess;
  #url: string;
  #streamId = '';

  /** `url`: `http://127.0.0.1:5050` */
  constructor(url: string, access: MasterAccess) {
    this.#url = url;
    this.#access = access;
  }

  /** Ends when the master ends it or goes silent. Throws ApiError; BadRequest and the like mean that trying again is of no use. */
  async *subscribe(call: SchedulerCall, signal: AbortSignal): AsyncGenerator<SchedulerEvent> {
    const answer = await this.#leaderAnswer(call, signal);
    this.#streamId = String(answer.headers['mesos-stream-id'] ?? '');
    const records = new RecordReader();
    const give = (): void => void answer.destroy(new ApiError('Timeout', 'the master has gone silent'));
    let watchdog = new Watchdog(this.#access.clock, deadlineMs, give);
    try {
      for await (const chunk of answer) {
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
      answer.destroy();
    }
  }

  /** Resolves when the master has taken it. */
  async call(call: SchedulerCall): Promise<void> {
    const answer = await this.#send(call, { headers: { 'mesos-stream-id': this.#streamId } });
    const text = await textOf(answer);
    if ((answer.statusCode ?? 0) >= 300) throw refusal(answer, text);
  }

  async #leaderAnswer(call: SchedulerCall, signal: AbortSignal): Promise<IncomingMessage> {
    for (let redirects = 0; redirects <= maxRedirects; redirects++) {
      const answer = await this.#send(call, { signal });
      if (answer.statusCode === 200) return answer;
      const text = await textOf(answer);
      const { location } = answer.headers;
      if (answer.statusCode !== 307 || !location) throw refusal(answer, text);
      this.#url = new URL(location, this.#url).origin;
    }
    throw new ApiError('ServiceUnavailable', 'the masters do not agree on who leads');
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
      const limit = clock.after(deadlineMs, () => outgoing.destroy(new Error('no answer in time')));
      // Not by the option `signal`: its error would go to a socket whose answer is complete, where nobody listens for it.
      const abort = (): void => void outgoing.destroy();
      signal?.addEventListener('abort', abort, { once: true });
      outgoing.once('close', () => signal?.removeEventListener('abort', abort));
      outgoing.once('response', (answer) => {
        limit.cancel();
        resolve(answer);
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

async function textOf(answer: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of answer) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks).toString().trim();
}

function refusal({ statusCode = 0 }: IncomingMessage, message: string): ApiError {
  return ApiError.fromStatus(message ? { message } : {}, statusCode);
}
