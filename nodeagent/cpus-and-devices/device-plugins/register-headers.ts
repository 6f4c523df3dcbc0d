/**
 * Replaces the request headers on a connection to kubelet.sock. Plugins built with older versions of grpc-go
 * send the socket's path as `:authority`. The kubelet accepts that, but Node.js resets the stream and has no
 * option to relax the check. The socket serves only Register, so the agent can substitute valid headers
 * without decoding the plugin's.
 */
import { Duplex } from 'node:stream';
import { register } from './plugin-api.ts';

/** Sizes, frame types and flags of HTTP/2 (RFC 9113). */
const prefaceBytes = 24;
const frameHeaderBytes = 9;
const frameType = { headers: 1, continuation: 9 };
const flag = { endStream: 1, endHeaders: 4 };

/** The headers as HPACK literals (RFC 7541, section 6.2.2). Each text is shorter than 127 bytes. */
const headerBlock = Buffer.from(
  Object.entries({
    ':method': 'POST',
    ':scheme': 'http',
    ':authority': 'localhost',
    ':path': register.path,
    'content-type': 'application/grpc',
    te: 'trailers',
  }).flatMap(([name, value]) => [0, name.length, ...Buffer.from(name), value.length, ...Buffer.from(value)]),
);

/** Returns a connection that carries the same bytes as `socket`, except for the headers of requests. */
export function withRegisterHeaders(socket: Duplex): Duplex {
  const connection = new Duplex({
    read: () => void socket.resume(),
    write: (chunk, _encoding, done) => void socket.write(chunk, done),
    final: (done) => void socket.end(done),
    destroy: (_error, done) => {
      socket.destroy();
      done(null);
    },
  });
  let pending: Buffer = Buffer.alloc(0);
  let isPreface = true;
  const nextLength = (): number => {
    if (isPreface) return prefaceBytes;
    return frameHeaderBytes + (pending.length < frameHeaderBytes ? 0 : pending.readUIntBE(0, 3));
  };
  socket.on('data', (chunk: Buffer) => {
    pending = Buffer.concat([pending, chunk]);
    for (let length = nextLength(); pending.length >= length; length = nextLength()) {
      const part = pending.subarray(0, length);
      const bytes = isPreface ? part : replaced(part);
      [pending, isPreface] = [pending.subarray(length), false];
      if (bytes && !connection.push(bytes)) socket.pause();
    }
  });
  socket.on('close', () => connection.destroy());
  return connection;
}

function replaced(frame: Buffer): Buffer | undefined {
  if (frame[3] === frameType.continuation) return undefined;
  if (frame[3] !== frameType.headers) return frame;
  const header = Buffer.from(frame.subarray(0, frameHeaderBytes));
  header.writeUIntBE(headerBlock.length, 0, 3);
  header.writeUInt8((frame.readUInt8(4) & flag.endStream) | flag.endHeaders, 4);
  return Buffer.concat([header, headerBlock]);
}
