/** A relay between two real WebSocket connections, on a virtual clock. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import WebSocket, { WebSocketServer } from 'ws';
import { channel, socketOptions } from '../../../../api/meta/streams/stream-channels.ts';
import { relay } from '../../../../api/server/streams/relay.ts';
import { WebSocketStream } from '../../../../api/server/streams/web-socket-stream.ts';
import { ChannelSocket } from '../../../../client/transport/channel-socket.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

const hourMs = 3_600_000;
const chunk = Buffer.alloc(64 * 1024, 'x');
const chunks = 256;
let server: WebSocketServer;
let clock: VirtualClock;

beforeEach(async () => {
  clock = new VirtualClock();
  server = new WebSocketServer({ ...socketOptions, host: '127.0.0.1', port: 0 });
  await once(server, 'listening');
});
afterEach(() => {
  for (const socket of server.clients) socket.terminate();
  server.close();
});

/** Both ends of a connection, open and paused. */
async function connection(): Promise<{ near: WebSocket; far: WebSocket }> {
  const accepted = once(server, 'connection');
  const near = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`, socketOptions);
  const opened = once(near, 'open').then(() => near.pause());
  const [far] = (await accepted) as [WebSocket];
  far.pause();
  await opened;
  return { near, far };
}

it('a slow client receives all output, even long after the command has exited', async () => {
  const [client, agent] = [await connection(), await connection()];
  const relayed = relay(new WebSocketStream(client.far), new WebSocketStream(agent.near), {
    clock,
    idleMs: 4 * hourMs,
  });
  const command = new ChannelSocket(agent.far, clock);
  const written = (async () => {
    for (let sent = 0; sent < chunks; sent++) await command.send(channel.stdout, chunk);
    command.finish();
  })();
  // The client reads nothing for three hours while output is pending.
  for (let hour = 0; hour < 3; hour++) await clock.advance(hourMs);
  let bytes = 0;
  client.near.on('message', (data: Buffer) => (bytes += data.length - 1));
  client.near.resume();
  const [code] = await once(client.near, 'close');
  expect({ code, bytes }).toEqual({ code: 1000, bytes: chunks * chunk.length });
  await Promise.all([written, relayed]);
});

it('a client that never reads is cut off when it has been idle for too long', async () => {
  const [client, agent] = [await connection(), await connection()];
  const relayed = relay(new WebSocketStream(client.far), new WebSocketStream(agent.near), {
    clock,
    idleMs: hourMs,
  });
  agent.far.resume();
  agent.far.close();
  await once(agent.far, 'close');
  await clock.advance(hourMs);
  await relayed;
});
