/**
 * Listens on a Unix socket, and loads the HTTP server behind it at the first connection. A dashboard that no user has
 * opened thus takes little more memory than Node.js itself.
 */
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import type { HttpServer } from '../../client/transport/http-server.ts';

export interface LazyListener {
  close(): Promise<void>;
}

/** Calls `load` at most once. It must end the process if it fails. */
export async function listenLazily(path: string, load: () => Promise<HttpServer>): Promise<LazyListener> {
  const sockets = new Set<Socket>();
  let loading: Promise<HttpServer> | undefined;
  const start = async (): Promise<HttpServer> => {
    const loaded = await load();
    // Node.js enforces a server's request timeouts only after this event.
    loaded.server.emit('listening');
    return loaded;
  };
  const listener = createServer({ pauseOnConnect: true, allowHalfOpen: true }, async (socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
    const { server } = await (loading ??= start());
    if (socket.destroyed) return;
    server.emit('connection', socket);
    socket.resume();
  });
  // Remove the socket file that a killed process may have left behind.
  await rm(path, { force: true });
  await once(listener.listen(path), 'listening');
  return {
    close: async () => {
      listener.close();
      for (const socket of sockets) socket.destroy();
      await (await loading)?.close();
    },
  };
}
