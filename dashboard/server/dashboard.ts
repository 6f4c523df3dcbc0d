/**
 * `gantry dashboard`: the dashboard on a port of this machine, with the caller's own credentials.
 *
 * Whoever asks for more than the pages needs the key in the printed address, as a bearer token. It is after the `#`, and no
 * cookie: browsers send cookies to every port of this machine, and so to other users' servers.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { type HttpServer, listenOn } from '../../client/transport/http-server.ts';
import { systemClock } from '../../lib/clock.ts';
import { isSameSecret } from '../../lib/same-secret.ts';
import type { Output } from '../../lib/terminal/output.ts';
import type { Door } from './door.ts';
import { dashboardServer } from './routes.ts';
import type { Viewer } from './viewer.ts';

export interface DashboardOptions extends Viewer {
  /** 0: any free one. */
  port: number;
  /** Where the built pages are. */
  files: string;
  signal: AbortSignal;
}

const address = '127.0.0.1';

/** Serves until the signal aborts. */
export async function dashboard(
  { port: wanted, files, signal, ...viewer }: DashboardOptions,
  output: Pick<Output, 'out' | 'err'>,
): Promise<number> {
  const secret = randomBytes(24).toString('base64url');
  const server = dashboardServer({ door: doorFor(viewer, secret), files, signal, clock: systemClock });
  const port = await listen(server, wanted);
  output.out(`Dashboard: http://${address}:${port}/#key=${secret}\n`);
  if (!signal.aborted) await once(signal, 'abort');
  await server.close();
  return 0;
}

function doorFor(viewer: Viewer, secret: string): Door {
  return {
    originOf({ headers, socket }) {
      const host = `${address}:${socket.localPort}`;
      if (headers.host !== host) throw new ApiError('Forbidden', `this is ${host} and nobody else`);
      return `http://${host}`;
    },
    requireKey(key) {
      if (!isSameSecret(key, secret))
        throw new ApiError('Unauthorized', 'open the address that gantry dashboard has printed');
    },
    viewerOf: async () => ({ ...viewer, id: 'caller' }),
  };
}

async function listen(server: HttpServer, port: number): Promise<number> {
  try {
    return await listenOn(server, { host: address, port });
  } catch (error) {
    throw new ApiError(
      'Conflict',
      `port ${port} cannot be used here: ${asApiError(error).message}`,
      {},
      error,
    );
  }
}
