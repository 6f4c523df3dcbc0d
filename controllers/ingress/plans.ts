/**
 * What the proxies do with requests where that is more than to pass them to one backend: conditions, shares of several backends,
 * and changes on the way. A target in routes.ts is the name of a backend, or of a plan, which begins with a question mark.
 */

export type Header = readonly [name: string, value: string];

export interface HeaderChanges {
  set?: readonly Header[];
  add?: readonly Header[];
  remove?: readonly string[];
}

/** A new path: all of it, or what takes the place of the beginning `instead`. */
export interface NewPath {
  path: string;
  instead?: string;
}

/** What happens to a request and its answer on their way. */
export interface Changes {
  request?: HeaderChanges;
  answer?: HeaderChanges;
  host?: string;
  path?: NewPath;
}

export interface Redirect {
  status: number;
  scheme: 'http' | 'https';
  /** Default: that of the request. */
  host?: string;
  /** Absent: that which the scheme has by itself. */
  port?: number;
  path?: NewPath;
}

/** Which pages of other sites may ask, as browsers are told (CORS). `*` is for all; in an origin, for the beginning of a host. */
export interface Sharing {
  origins: readonly string[];
  methods: readonly string[];
  headers: readonly string[];
  exposed: readonly string[];
  hasCredentials: boolean;
  maxAgeSeconds: number;
}

/** Requests are sent there too, and nobody waits for the answers. */
export interface Copies {
  /** `address:port` of those who may get one. */
  servers: readonly string[];
  /** Of a million requests. */
  share: number;
}

export interface Share extends Changes {
  backend: string;
  /** Beside those of the others; 0: none. */
  weight: number;
  redirect?: Redirect;
}

export interface Plan extends Changes {
  /** What must all be so; of a parameter or header with several values, the first or the last counts. Absent: it is for every request. */
  when?: { method?: string; headers?: readonly Header[]; query?: readonly Header[] };
  /** Who gets the requests that `when` is not true of; absent: nobody, which is a 404. */
  otherwise?: string;
  /** The name of its rule in logs and metrics, and of that which `otherwise` is the backend of. */
  rule?: string;
  otherRule?: string;
  redirect?: Redirect;
  sharing?: Sharing;
  copies?: readonly Copies[];
  /** How long the backend may be silent. */
  timeoutMs?: number;
  /** Without one of a weight above 0, requests go to `broken`. */
  shares: readonly Share[];
}

export const planName = (name: string): string => `?${name}`;
export const isPlan = (target: string): boolean => target.startsWith('?');
