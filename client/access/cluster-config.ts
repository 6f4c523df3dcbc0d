/**
 * The address and credentials of one cluster, as resolved from a kubeconfig context. This folder loads that
 * configuration (from kubeconfig files or a task's service account) and turns it into a connection
 * (`connector.ts`).
 */
import type { ExecPlugin } from './exec-plugin.ts';

export interface ClusterConfig {
  /** The URL of the API server: `https://host:port[/prefix]`. */
  server: string;
  /**
   * The last known URLs of all API servers. The client fails over between them. If unset, only `server` is
   * used.
   */
  servers?: readonly string[];
  /**
   * Where the client saves an updated list of API server URLs, so that later runs can fail over to them: a
   * kubeconfig file, and the name of the cluster entry in it.
   */
  serversFile?: { path: string; cluster: string };
  /** The PEM-encoded CA certificates. Defaults to the system's CAs. */
  ca?: string;
  /** The file that `ca` was read from. The client reloads it, because CA rotation replaces its contents. */
  caFile?: string;
  /** Do not verify the server's certificate. */
  insecureSkipTlsVerify?: boolean;
  /** The name to verify in the server's certificate. Defaults to the host of `server`. */
  tlsServerName?: string;
  /**
   * The PEM-encoded client certificate. The client authenticates with it and `clientKey`, or with a bearer
   * token.
   */
  clientCertificate?: string;
  clientKey?: string;
  /**
   * The files that the client certificate and key were read from. The client reloads them to pick up
   * renewals.
   */
  certificateFiles?: { certificate: string; key: string };
  token?: string;
  /**
   * A file that contains the bearer token, reloaded periodically. `token` is the fallback if the file cannot
   * be read.
   */
  tokenFile?: string;
  /** The user name for basic authentication, for a proxy in front of the API server. */
  username?: string;
  password?: string;
  /** An exec credential plugin that provides a token or client certificate on demand. */
  login?: ExecPlugin;
  /**
   * The user to impersonate. Requests get that user's permissions, if the API server allows the
   * impersonation.
   */
  impersonate?: Impersonation;
  /** The proxy for all requests: an `http://`, `https://` or `socks5://` URL. */
  proxyUrl?: string;
  /** The default namespace for commands that do not specify one. */
  namespace: string;
  /** The name of the kubeconfig context from which this configuration was loaded. */
  context?: string;
}

export interface Impersonation {
  user: string;
  uid?: string;
  groups?: readonly string[];
  extra?: Readonly<Record<string, readonly string[]>>;
}
