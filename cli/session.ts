/** The cluster that a command talks to, and the flags that choose it. */

import type { IncomingMessage } from 'node:http';
import type { Node } from '../api/kinds/resources.ts';
import type { ClusterConfig } from '../client/access/cluster-config.ts';
import type { Client } from '../client/client.ts';
import type { ChannelSocket } from '../client/transport/channel-socket.ts';
import type { NodeRequest } from '../client/transport/node-request.ts';
import type { ClusterAccess } from '../operations/objects/cluster-access.ts';

export type ClusterAddress = Pick<
  ClusterConfig,
  'server' | 'ca' | 'tlsServerName' | 'insecureSkipTlsVerify' | 'proxyUrl'
>;

/** A cluster to talk to, as the kubeconfig context says. */
export interface Session extends ClusterAccess {
  server: string;
  /** How it is reached, whoever asks. */
  cluster: ClusterAddress;
  /** PEM of the certificate that the client authenticates with, if it has one. */
  clientCertificate?: string | undefined;
  /** Of the kubeconfig; absent inside a task. */
  contextName?: string;
  /** Like `client`, but the server's warnings go to `onWarning` instead of standard error. */
  withWarningHandler(onWarning: (text: string) => void): Client;
  /** Opens a stream to a running task; ends with `CommandContext.signal`. */
  openStream(path: string): Promise<ChannelSocket>;
  /** Asks a node's agent itself, as an administrator. */
  requestNode(node: Node, request: NodeRequest): Promise<IncomingMessage>;
}

/** Flags every command takes. */
export interface GlobalOptions {
  kubeconfig?: string;
  context?: string;
  /** Of a local cluster. */
  name?: string;
  namespace?: string;
}
