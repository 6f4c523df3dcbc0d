/**
 * Answers for all viewers together: each question goes to the cluster once in a while, however many pages ask it again and again,
 * and who has the latest answer is told so instead of getting it.
 */
import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { constants, gzip } from 'node:zlib';
import type { HttpReply } from '../../client/transport/http-server.ts';
import type { Clock } from '../../lib/clock.ts';

interface SharedAnswer {
  /** Changes with the text. */
  tag: string;
  text: Buffer;
  packed: Buffer;
}

interface Asked {
  atMs: number;
  answer: Promise<SharedAnswer>;
  /** Once it is there. */
  bytes?: number;
}

type Make = () => Promise<Buffer | string>;

/** What nobody asks for again is not kept. */
const keptMs = 60_000;
const mostKeptBytes = 128 * 1024 * 1024;
/** So long after a right was taken away, its holder may still see what others read. */
const provenMs = 30_000;
/** What is small in no time is small enough. */
const level = constants.Z_BEST_SPEED;

export class SharedAnswers {
  readonly #clock: Clock;
  /** By question, the oldest first. */
  readonly #asked = new Map<string, Asked>();
  /** By reader and address: when the cluster has last answered this very reader. */
  readonly #provenAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * `make` is called unless there is an answer that is young enough: `cache-control: max-age=…` says what that is.
   * With `whose`, only answers that were made for the same count.
   */
  async send(reply: HttpReply, make: Make, whose?: string): Promise<HttpReply> {
    const { url } = reply.request;
    return sendAnswer(reply, await this.#latest(whose === undefined ? url : `${whose} ${url}`, reply, make));
  }

  /** Of what is the same for all who may read it. A reader gets what was made for others only while it has shown that it may. */
  async sendToReader(reply: HttpReply, make: Make, reader: string): Promise<HttpReply> {
    const { url } = reply.request;
    const proof = `${reader} ${url}`;
    const nowMs = this.#forgetOld();
    // What went wrong may be another's end of rights: then this reader asks for itself.
    const shared =
      this.#provenAtMs.has(proof) && (await this.#latest(url, reply, make).catch(() => undefined));
    if (shared) return sendAnswer(reply, shared);
    this.#provenAtMs.delete(proof);
    const own = await answerOf(make, this.#asked.get(url)?.answer);
    this.#provenAtMs.set(proof, nowMs);
    this.#keep(url, { atMs: nowMs, answer: Promise.resolve(own) });
    return sendAnswer(reply, own);
  }

  #latest(question: string, { request }: HttpReply, make: Make): Promise<SharedAnswer> {
    const maxAgeSeconds = Number(/\bmax-age=(\d+)/.exec(request.headers['cache-control'] ?? '')?.[1] ?? 0);
    const nowMs = this.#forgetOld();
    const known = this.#asked.get(question);
    if (known && nowMs - known.atMs < maxAgeSeconds * 1000) return known.answer;
    const answer = answerOf(make, known?.answer);
    this.#keep(question, { atMs: nowMs, answer });
    return answer;
  }

  #keep(question: string, asked: Asked): void {
    this.#asked.delete(question);
    this.#asked.set(question, asked);
    asked.answer.then(
      ({ text, packed }) => {
        asked.bytes = text.length + packed.length;
      },
      // A failure is told to those who wait for it, and to nobody later.
      () => this.#asked.get(question) === asked && this.#asked.delete(question),
    );
  }

  /** Gives the time. */
  #forgetOld(): number {
    const nowMs = this.#clock.monotonicMs();
    for (const [proof, atMs] of this.#provenAtMs)
      if (nowMs - atMs >= provenMs) this.#provenAtMs.delete(proof);
    let bytes = 0;
    for (const [question, { atMs, bytes: own = 0 }] of [...this.#asked].reverse()) {
      bytes += own;
      if (nowMs - atMs > keptMs || bytes > mostKeptBytes) this.#asked.delete(question);
    }
    return nowMs;
  }
}

function sendAnswer(reply: HttpReply, { tag, text, packed }: SharedAnswer): HttpReply {
  const { headers } = reply.request;
  reply.headers({ etag: tag, vary: 'accept-encoding' });
  if (headers['if-none-match'] === tag) return reply.code(304).send();
  if (!/\bgzip\b/.test(headers['accept-encoding'] ?? '')) return reply.send(text);
  return reply.header('content-encoding', 'gzip').send(packed);
}

async function answerOf(make: Make, before: Promise<SharedAnswer> | undefined): Promise<SharedAnswer> {
  const text = Buffer.from(await make());
  const tag = `"${createHash('sha256').update(text).digest('base64url')}"`;
  const known = await before?.catch(() => undefined);
  return known?.tag === tag ? known : { tag, text, packed: await promisify(gzip)(text, { level }) };
}
