/** The HTTP and HTTPS agents of outbound requests. They connect directly, or use a tunnel through a proxy. */
import { type AgentOptions, type ClientRequestArgs, Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import type { Duplex } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { withEarlyData } from './early-data.ts';

/** A request option that replaces the TCP connection to the host. */
export interface TunnelOption {
  tunnel?: () => Promise<Duplex>;
}

type Connected = (error: Error | null, socket?: Duplex) => void;
type CreateConnection = (options: ClientRequestArgs & TunnelOption, done?: Connected) => Duplex | undefined;

export class ConnectionPool {
  readonly http: HttpAgent;
  readonly https: HttpsAgent;

  /** Without options, each connection serves one request. `connectTls` replaces `tls.connect`. */
  constructor(options: AgentOptions = {}, connectTls?: (options: ConnectionOptions) => Duplex) {
    this.http = withTunnels(new HttpAgent(options), false);
    this.https = withTunnels(
      withEarlyData(Object.assign(new HttpsAgent(options), connectTls && { createConnection: connectTls })),
      true,
    );
  }

  close(): void {
    this.http.destroy();
    this.https.destroy();
  }
}

function withTunnels<Agent extends HttpAgent>(agent: Agent, isTls: boolean): Agent {
  const connect = (agent as unknown as { createConnection: CreateConnection }).createConnection.bind(agent);
  const createConnection: CreateConnection = ({ tunnel, ...options }, done) => {
    if (!tunnel) return connect(options);
    tunnel()
      .then((socket) => (isTls ? connect({ ...options, socket } as ClientRequestArgs) : socket))
      .then((socket) => done?.(null, socket), done);
    return undefined;
  };
  return Object.assign(agent, { createConnection });
}
