/** The dashboard that an API server shows at `/ui`: for everybody with a token, and without credentials of its own (docs/design/0047). */
import { rm } from 'node:fs/promises';
import { PassThrough } from 'node:stream';
import { commandContext, sessionWith } from '../../cli/context.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { providersOf } from '../../client/access/provider-login.ts';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/http-client.ts';
import type { HttpServer } from '../../client/transport/http-server.ts';
import type { Viewer } from '../../cluster/options.ts';
import type { Clock } from '../../lib/clock.ts';
import { processTerminal } from '../../lib/terminal/terminal.ts';
import { loginPaths, nameOf, serveLogin } from './login-routes.ts';
import { dashboardServer } from './routes.ts';
import { TokenDoor } from './token-door.ts';
import { viewerIn } from './viewer.ts';

export interface BesideOptions {
  /** `https://host:port` of the API server. */
  server: string;
  /** PEM of its authority, as it is now. */
  ca: () => Promise<string>;
  /** The Unix socket that the API server passes requests to. */
  socket: string;
  /** Where the built pages are. */
  files: string;
  signal: AbortSignal;
  clock: Clock;
}

/** Resolves when it listens. */
export async function serveBesideApiServer(options: BesideOptions): Promise<HttpServer> {
  const { socket, files, signal, clock } = options;
  const nobody = async (): Promise<ClusterConfig> => ({
    server: options.server,
    namespace: 'default',
    ca: await options.ca(),
  });
  const door = new TokenDoor(async (token) => {
    const config = { ...(await nobody()), token };
    await askOnce(config, nameOf);
    return viewerWith(config, options);
  }, clock);
  const server = dashboardServer({ door, files, signal, clock, open: loginPaths });
  serveLogin(server, door, async () => askOnce(await nobody(), providersOf));
  // One that was killed has left it.
  await rm(socket, { force: true });
  await server.listen({ path: socket });
  return server;
}

/** Leaves no connection behind: strangers have these questions asked. */
async function askOnce<T>(config: ClusterConfig, ask: (client: Client) => Promise<T>): Promise<T> {
  const client = connect(config);
  try {
    return await ask(client);
  } finally {
    client.close();
  }
}

/** Its commands see nothing of this machine: no environment, no kubeconfig, no terminal. */
function viewerWith(config: ClusterConfig, { signal, clock }: BesideOptions): Promise<Viewer> {
  const nothing = new PassThrough().end();
  const context = commandContext(
    {
      signal,
      clock,
      env: {},
      io: { out: () => {}, err: () => {}, isTerminal: false, colours: false },
      stdin: async () => Buffer.alloc(0),
      terminal: processTerminal({ stdin: nothing, stdout: nothing, stderr: nothing }),
      endsWithin: () => {},
      localCluster: () => import('../../cluster/commands.ts'),
      connect: (own) => sessionWith(config, own),
    },
    {},
  );
  return viewerIn({ ...context, kubeconfigFiles: [] });
}
