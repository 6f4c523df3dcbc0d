/**
 * Serves the dashboard that the API server exposes at `/ui`. It has no credentials of its own: each request
 * uses the viewer's token (docs/design/0047).
 */

import { gantryVersion, withBuildMetadata } from '../../api/kinds/version.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { providersOf } from '../../client/access/provider-login.ts';
import { connect, withClient } from '../../client/http-client.ts';
import type { HttpServer } from '../../client/transport/http-server.ts';
import { openStream } from '../../client/transport/open-stream.ts';
import type { Clock } from '../../lib/clock.ts';
import { withClientSecrets } from './client-secrets.ts';
import { LiveEndpoint } from './live/live-endpoint.ts';
import { loginPaths, nameOf, serveLogin } from './login-routes.ts';
import { dashboardServer } from './routes.ts';
import { TokenAuthenticator } from './token-authenticator.ts';
import { createViewer, type Viewer, type ViewerConnection } from './viewer.ts';

export interface ClusterDashboardOptions {
  /** The URL of the API server, `https://host:port`. */
  server: string;
  /** Returns the current CA bundle of the API server, in PEM format. */
  ca: () => Promise<string>;
  /** The path of the API server's authentication configuration file, which need not exist. */
  authenticationConfig?: string;
  /** The directory that contains the built web pages. */
  files: string;
  signal: AbortSignal;
  clock: Clock;
}

/** Returns the server, ready for the connections that `listenLazily` passes to it. */
export async function clusterDashboard(options: ClusterDashboardOptions): Promise<HttpServer> {
  const { files, signal, clock } = options;
  const anonymousConfig = async (): Promise<ClusterConfig> => ({
    server: options.server,
    namespace: 'default',
    ca: await options.ca(),
  });
  // Unauthenticated users can trigger these requests, so they must not leave connections open.
  const authenticator = new TokenAuthenticator(async (token) => {
    const config = { ...(await anonymousConfig()), token };
    const userName = await withClient(config, nameOf);
    return { ...viewerWith(config, options), userName };
  }, clock);
  const live = new LiveEndpoint(clock);
  const server = dashboardServer({ authenticator, live, files, signal, clock, open: loginPaths });
  serveLogin(server, authenticator, async () =>
    withClientSecrets(await withClient(await anonymousConfig(), providersOf), options.authenticationConfig),
  );
  await server.ready();
  return server;
}

function viewerWith(config: ClusterConfig, { signal, clock }: ClusterDashboardOptions): Viewer {
  const client = connect(config, { userAgent: `gantry/${withBuildMetadata(`v${gantryVersion}`)}` });
  const connection: ViewerConnection = {
    client,
    namespace: config.namespace,
    withWarningHandler: (onWarning) => client.withWarningHandler(onWarning),
    openStream: (path) => openStream(config, path, { clock, signal }),
  };
  return createViewer(connection, { clock, signal });
}
