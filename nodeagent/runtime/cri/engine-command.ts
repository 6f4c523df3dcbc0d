/**
 * An exec or attach session with the streaming server of a CRI container engine. The session upgrades one
 * connection to SPDY/3.1. That connection carries the error, stdin, stdout, stderr and resize streams
 * (`v4.channel.k8s.io`). SPDY is used because it can close stdin while output continues.
 *
 * Invariant: the session stops reading from the connection while the reader of its output applies
 * backpressure. When the connection closes, all streams end.
 */
import { request } from 'node:http';
import { type Duplex, PassThrough, Writable } from 'node:stream';
import { ApiError, asApiError } from '../../../api/meta/api-error.ts';
import {
  encodeData,
  encodeSynStream,
  type SpdyFrame,
  SpdyFrames,
} from '../../../api/meta/streams/spdy-frames.ts';
import { SpdyHeaderWriter } from '../../../api/meta/streams/spdy-header-writer.ts';
import { exitCodeOf } from '../../../api/meta/streams/stream-channels.ts';
import { whenWritable } from '../../../lib/sockets.ts';
import type { TerminalSize } from '../../../lib/terminal/terminal.ts';
import { type Command, couldNotRun, type ExecEnd } from '../command.ts';
import type { AttachStreamOptions } from '../runtime.ts';

type StreamName = 'error' | 'stdin' | 'stdout' | 'stderr' | 'resize';

const killed = 137;
const maxStatusBytes = 64 * 1024;

export class EngineCommand implements Command {
  readonly stdin: Writable | null;
  readonly stdout = new PassThrough();
  readonly stderr = new PassThrough();
  readonly exited: Promise<ExecEnd>;
  readonly #socket: Duplex;
  readonly #over = new AbortController();
  readonly #ids = new Map<StreamName, number>();
  #status: Buffer = Buffer.alloc(0);

  /**
   * Connects to a streaming URL that the container engine returned. The URL can be used only once, and
   * expires quickly.
   */
  static async open(url: string, streamOptions: AttachStreamOptions): Promise<EngineCommand> {
    return new EngineCommand(await upgraded(url), streamOptions);
  }

  /** An AbortSignal that aborts when the command's connection to the container engine closes. */
  get over(): AbortSignal {
    return this.#over.signal;
  }

  private constructor(socket: Duplex, { stdin, tty }: AttachStreamOptions) {
    this.#socket = socket;
    socket.on('error', () => {});
    const last: StreamName = tty ? 'resize' : 'stderr';
    const names: StreamName[] = ['error', ...(stdin ? (['stdin'] as const) : []), 'stdout', last];
    const headers = new SpdyHeaderWriter();
    for (const [index, name] of names.entries()) {
      const id = 2 * index + 1;
      this.#ids.set(name, id);
      socket.write(encodeSynStream(id, headers.block({ streamtype: name })));
    }
    this.stdin = stdin ? this.#input() : null;
    this.exited = this.#read();
  }

  async resize({ columns: Width, rows: Height }: TerminalSize): Promise<void> {
    const id = this.#ids.get('resize');
    if (id !== undefined) this.#send(encodeData(id, Buffer.from(JSON.stringify({ Width, Height }))));
  }

  /** Closes the connection. The process in the container keeps running. */
  async kill(): Promise<void> {
    this.stdout.destroy();
    this.stderr.destroy();
    this.#socket.destroy();
    await this.exited;
  }

  #input(): Writable {
    const id = this.#ids.get('stdin') ?? 0;
    const input = new Writable({
      write: (chunk: Buffer, _encoding, done) => this.#send(encodeData(id, chunk), done),
      final: (done) => this.#send(encodeData(id, Buffer.alloc(0), true), done),
    });
    // Ignore errors from writes after stdin was closed.
    return input.on('error', () => {});
  }

  #send(bytes: Buffer, done: () => void = () => {}): void {
    if (this.#socket.destroyed || this.#socket.writableEnded) done();
    else this.#socket.write(bytes, () => done());
  }

  async #read(): Promise<ExecEnd> {
    const frames = new SpdyFrames();
    try {
      for await (const chunk of this.#socket as AsyncIterable<Buffer>)
        for (const frame of frames.push(chunk)) await this.#take(frame);
    } catch {
      // The agent or the container engine dropped the connection. If an exit status arrived before that, it
      // is still used.
    }
    this.#socket.destroy();
    this.stdin?.destroy();
    this.stdout.end();
    this.stderr.end();
    this.#over.abort();
    return this.#end();
  }

  async #take(frame: SpdyFrame): Promise<void> {
    if (frame.type !== 'data') return;
    const { streamId, data } = frame;
    if (streamId === this.#ids.get('stdout')) await writeWithBackpressure(data, this.stdout);
    else if (streamId === this.#ids.get('stderr')) await writeWithBackpressure(data, this.stderr);
    else if (streamId === this.#ids.get('error') && this.#status.length < maxStatusBytes)
      this.#status = Buffer.concat([this.#status, data]);
  }

  #end(): ExecEnd {
    if (this.#status.length === 0) return { exitCode: killed };
    try {
      return { exitCode: exitCodeOf(this.#status) };
    } catch (error) {
      return { exitCode: couldNotRun, why: asApiError(error).message };
    }
  }
}

/** Writes data to a stream, and waits until the stream drains or closes. */
async function writeWithBackpressure(data: Buffer, to: PassThrough): Promise<void> {
  if (!to.destroyed && !to.write(data)) await whenWritable(to);
}

function upgraded(url: string): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const refused = (why: string): void =>
      reject(new ApiError('InternalError', `failed to open a stream to the container engine: ${why}`));
    const opening = request(url, {
      method: 'POST',
      agent: false,
      headers: {
        Connection: 'Upgrade',
        Upgrade: 'SPDY/3.1',
        'X-Stream-Protocol-Version': 'v4.channel.k8s.io',
      },
    });
    opening.once('upgrade', (_response, socket, head) => {
      if (head.length > 0) socket.unshift(head);
      resolve(socket);
    });
    opening.once('response', (response) => {
      response.resume();
      refused(`unexpected HTTP status ${response.statusCode}`);
    });
    opening.once('error', (error) => refused(error.message));
    opening.end();
  });
}
