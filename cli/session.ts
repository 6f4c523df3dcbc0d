/** Types for a command's connection to a cluster, and for the global flags that select the cluster. */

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

/** A connection to the cluster of the selected kubeconfig context. */
export interface Session extends ClusterAccess {
  server: string;
  /** ` -n NAME` if the user gave that flag, for the commands that the output suggests. */
  namespaceFlag?: string;
  /** The server's address and TLS settings, without any user credentials. */
  cluster: ClusterAddress;
  /** The server's settings with the user's credentials, for programs that connect to the cluster themselves. */
  config: ClusterConfig;
  /** PEM of the certificate that the client authenticates with, if it has one. */
  clientCertificate?: string | undefined;
  /** The name of the kubeconfig context. Unset when running inside a task with in-cluster configuration. */
  contextName?: string;
  /**
   * Returns a variant of `client` that calls `onWarning` for each server warning, instead of printing the
   * warning to standard error.
   */
  withWarningHandler(onWarning: (text: string) => void): Client;
  /** Opens a stream to a running task. The stream closes when `CommandContext.signal` aborts. */
  openStream(path: string): Promise<ChannelSocket>;
  /** Sends a request directly to a node's agent, as an administrator. */
  requestNode(node: Node, request: NodeRequest): Promise<IncomingMessage>;
}

/** Flags every command takes. */
export interface GlobalOptions {
  kubeconfig?: string;
  context?: string;
  /** The name of a local cluster to use. */
  name?: string;
  namespace?: string;
}
