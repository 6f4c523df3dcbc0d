/**
 * Implements `gantry dashboard`, which serves the dashboard on a local port with the caller's own
 * credentials.
 *
 * The command prints a URL whose fragment contains a secret key. Requests must send this key as a bearer
 * token, except requests for the static pages. The key is not stored in a cookie, because browsers send
 * cookies to every port of a host. Other users' servers on this machine would receive it.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { type HttpServer, listenOn } from '../../client/transport/http-server.ts';
import { systemClock } from '../../lib/clock.ts';
import { isSameSecret } from '../../lib/same-secret.ts';
import type { Output } from '../../lib/terminal/output.ts';
import type { Authenticator } from './authenticator.ts';
import { LiveEndpoint } from './live/live-endpoint.ts';
import { dashboardServer } from './routes.ts';
import type { Viewer } from './viewer.ts';

export interface DashboardOptions extends Viewer {
  /** The port to listen on; 0 selects a free port. */
  port: number;
  /** The directory that contains the built web pages. */
  files: string;
  signal: AbortSignal;
}

const address = '127.0.0.1';

/** Serves the dashboard until the signal aborts. */
export async function dashboard(
  { port: wanted, files, signal, ...viewer }: DashboardOptions,
  output: Pick<Output, 'out' | 'err'>,
): Promise<number> {
  const secret = randomBytes(24).toString('base64url');
  const authenticator = keyAuthenticator(viewer, secret);
  const live = new LiveEndpoint(systemClock, { idleMs: Number.POSITIVE_INFINITY });
  const server = dashboardServer({ authenticator, live, files, signal, clock: systemClock });
  const port = await listen(server, wanted);
  await live.preload(await authenticator.viewerOf(secret), signal);
  output.out(`Dashboard: http://${address}:${port}/#key=${secret}\n`);
  if (!signal.aborted) await once(signal, 'abort');
  await server.close();
  return 0;
}

function keyAuthenticator(viewer: Viewer, secret: string): Authenticator {
  return {
    originOf({ headers, socket }) {
      const host = `${address}:${socket.localPort}`;
      if (headers.host !== host)
        throw new ApiError('Forbidden', `unexpected Host header; this dashboard serves only ${host}`);
      return `http://${host}`;
    },
    requireKey(key) {
      if (!isSameSecret(key, secret))
        throw new ApiError(
          'Unauthorized',
          'the dashboard access key is invalid or missing; open the URL that "gantry dashboard" printed',
        );
    },
    viewerOf: async () => ({ ...viewer, id: 'caller' }),
  };
}

async function listen(server: HttpServer, port: number): Promise<number> {
  try {
    return await listenOn(server, { host: address, port });
  } catch (error) {
    throw new ApiError('Conflict', `cannot listen on port ${port}: ${asApiError(error).message}`, {}, error);
  }
}
