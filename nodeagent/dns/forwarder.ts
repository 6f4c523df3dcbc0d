/**
 * Forwards queries for names outside the cluster to the node's upstream resolvers. It tries the resolvers in
 * order, each with a timeout.
 */

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import type { Clock } from '../../lib/clock.ts';

export interface ForwarderOptions {
  /**
   * Returns the upstream resolvers. Called for each query, because the node's resolvers may be configured
   * after the agent starts.
   */
  resolvers: () => readonly Resolver[];
  relay?: Relay;
  clock: Clock;
  /** The timeout for each resolver. Defaults to 2 s. */
  timeoutMs?: number;
}

/** Has another process forward a query. If that yields no response, the resolvers are tried. */
export type Relay = (query: Buffer, transport: Transport) => Promise<Buffer | undefined> | undefined;

export interface Resolver {
  address: string;
  port: number;
}

export type Transport = 'udp' | 'tcp';

/**
 * The maximum number of concurrent upstream queries. Further queries get SERVFAIL, so that the client retries
 * later.
 */
const maxInFlight = 512;

export class Forwarder {
  readonly #options: ForwarderOptions;
  #inFlight = 0;

  constructor(options: ForwarderOptions) {
    this.#options = options;
  }

  /**
   * Returns the first upstream response that is not a server error, or else the last error response. Returns
   * undefined if no resolver responds.
   */
  async forward(query: Buffer, transport: Transport): Promise<Buffer | undefined> {
    if (this.#inFlight >= maxInFlight) return undefined;
    this.#inFlight++;
    try {
      const relayed = await this.#options.relay?.(query, transport);
      if (relayed) return relayed;
      let refusal: Buffer | undefined;
      for (const resolver of this.#options.resolvers()) {
        const answer = await this.#queryResolver(query, transport, resolver);
        if (answer && !isServerError(answer)) return answer;
        refusal = answer ?? refusal;
      }
      return refusal;
    } finally {
      this.#inFlight--;
    }
  }

  /**
   * Queries one resolver. Uses a new random query ID, so that an off-path attacker cannot spoof the response.
   */
  #queryResolver(query: Buffer, transport: Transport, resolver: Resolver): Promise<Buffer | undefined> {
    const { clock, timeoutMs = 2_000 } = this.#options;
    const asked = Buffer.from(query);
    asked.writeUInt16BE(randomInt(0x10000), 0);
    return new Promise((resolve) => {
      const finish = (answer: Buffer | undefined): void => {
        timer.cancel();
        close();
        if (answer) query.copy(answer, 0, 0, 2);
        resolve(answer);
      };
      const onResponse = (answer: Buffer): void => {
        if (isAnswerTo(asked, answer)) finish(answer);
      };
      const timer = clock.after(timeoutMs, () => finish(undefined));
      const exchange = transport === 'udp' ? askByUdp : askByTcp;
      const close = exchange(asked, resolver, { onResponse, onError: () => finish(undefined) });
    });
  }
}

function isAnswerTo(query: Buffer, answer: Buffer): boolean {
  return answer.length >= 12 && answer.readUInt16BE(0) === query.readUInt16BE(0) && (answer[2]! & 0x80) !== 0;
}

/**
 * Returns whether the response is SERVFAIL, NOTIMP or REFUSED. C library resolvers also try the next server
 * on these codes.
 */
function isServerError(answer: Buffer): boolean {
  return [2, 4, 5].includes(answer[3]! & 0xf);
}

interface ResponseHandlers {
  onResponse: (answer: Buffer) => void;
  onError: () => void;
}

/**
 * Sends the query over UDP and returns a function that closes the socket. The socket is connected, so it
 * receives only from that resolver.
 */
function askByUdp(
  query: Buffer,
  { address, port }: Resolver,
  { onResponse, onError }: ResponseHandlers,
): () => void {
  const socket = createSocket(address.includes(':') ? 'udp6' : 'udp4');
  let isOpen = true;
  socket.on('message', onResponse);
  socket.on('error', onError);
  // Wait for the `connect` event instead of passing a callback to `socket.connect`. A callback would also run
  // on failure, and would suppress the socket's error event.
  socket.once('connect', () => {
    if (isOpen) socket.send(query);
  });
  socket.connect(port, address);
  return () => {
    if (isOpen) socket.close();
    isOpen = false;
  };
}

function askByTcp(
  query: Buffer,
  { address, port }: Resolver,
  { onResponse, onError }: ResponseHandlers,
): () => void {
  const socket = connect(port, address);
  const frames = new FrameReader();
  socket.on('connect', () => socket.write(framed(query)));
  socket.on('data', (chunk: Buffer) => {
    for (const answer of frames.read(chunk)) onResponse(answer);
  });
  socket.on('error', onError);
  socket.on('close', onError);
  return () => socket.destroy();
}

/** Prefixes a message with its two-byte length, as DNS over TCP requires. */
export function framed(message: Buffer): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}

/** Splits a TCP stream into length-prefixed DNS messages. */
export class FrameReader {
  #rest: Buffer = Buffer.alloc(0);

  *read(chunk: Buffer): Generator<Buffer> {
    this.#rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    while (this.#rest.length >= 2) {
      const end = 2 + this.#rest.readUInt16BE(0);
      if (this.#rest.length < end) return;
      const message = Buffer.from(this.#rest.subarray(2, end));
      this.#rest = this.#rest.subarray(end);
      yield message;
    }
  }
}
