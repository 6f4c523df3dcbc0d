/** What the registry client needs from its caller. Node agents and the API server connect in different ways. */
import type { IncomingMessage } from 'node:http';
import type { Credential } from './credentials.ts';

/** A registry or mirror that an image can be pulled from. */
export interface Endpoint {
  /** The base URL, including the API prefix: `https://127.0.0.1:5000/v2`. */
  url: string;
  repository: string;
  /** The upstream registry, if this endpoint is a mirror. */
  mirrorOf?: string;
  /** The node's credentials for this endpoint. */
  login?: Credential;
}

export interface Exchange {
  method?: 'GET' | 'HEAD' | 'POST';
  headers?: Record<string, string>;
  /** The request body, as URL-encoded form data. */
  body?: string;
  signal: AbortSignal;
  /**
   * Set if a registry directed the client to another host, such as its token service or blob storage. The
   * value is the URL of that registry.
   */
  namedBy?: string;
}

export interface RegistryConnections {
  exchange(url: URL, exchange: Exchange): Promise<IncomingMessage>;
  /** Reports whether HTTPS is required for this URL. */
  isStrict(url: URL, namedBy?: string): boolean;
}
