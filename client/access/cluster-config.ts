/**
 * How to reach one cluster and as whom: what a kubeconfig context comes down to. This folder has all that leads to
 * it (kubeconfig files, a task's own account) and from it to a connection (`connector.ts`).
 */
import type { LoginProgram } from './login-program.ts';

export interface ClusterConfig {
  /** `https://host:port[/prefix]`. */
  server: string;
  /** All API servers of the cluster, as last known: when one does not answer, another is asked. Absent: there is only `server`. */
  servers?: readonly string[];
  /** The kubeconfig where these stand, and what it calls the cluster. */
  serversFile?: { path: string; cluster: string };
  /** PEM. Absent: the system's authorities. */
  ca?: string;
  /** Where `ca` is, if it is in a file: a rotation of the CA replaces it there. */
  caFile?: string;
  /** Do not verify the server's certificate. */
  insecureSkipTlsVerify?: boolean;
  /** The name the server's certificate must have, when it is not the host of `server`. */
  tlsServerName?: string;
  /** Who we are: a client certificate with its key (PEM), or a bearer token. */
  clientCertificate?: string;
  clientKey?: string;
  /** Where these two are, if they are in files: they may be renewed there. */
  certificateFiles?: { certificate: string; key: string };
  token?: string;
  /** Has the token, and may be renewed; `token` is for when it cannot be read. */
  tokenFile?: string;
  /** Basic authentication, for a proxy that stands before the server. */
  username?: string;
  password?: string;
  /** Gives a token or a certificate whenever one is needed. */
  login?: LoginProgram;
  /** Act as somebody else, with that user's rights; the server must allow it. */
  impersonate?: Impersonation;
  /** `http://`, `https://` or `socks5://`: all requests go through it. */
  proxyUrl?: string;
  /** Namespace of commands that name none. */
  namespace: string;
  /** Name of the kubeconfig context this came from. */
  context?: string;
}

export interface Impersonation {
  user: string;
  uid?: string;
  groups?: readonly string[];
  extra?: Readonly<Record<string, readonly string[]>>;
}
