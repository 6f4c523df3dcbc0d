/** What the proxies are to do, as decided from the objects: the form between decide-routes.ts and HAProxy. */

import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Plan } from './plans.ts';

/** How the proxy speaks to the servers of a backend. */
export type Protocol = 'http' | 'h2c' | 'https';

export interface Server {
  /** Whoever connects wakes a job. */
  wakes?: true;
  /** Gets requests only while no other takes connections. */
  isStandby?: true;
  address: string;
  port: number;
  protocol: Protocol;
  /** How much of the requests to the backend it gets, beside the others, up to 256; absent: 1. */
  weight?: number;
  /** With https: the name that its certificate must have, by the cluster's authority for services. Absent: any will do. */
  verified?: string;
}

/** When a request is sent again, to another server if there is one: also when it gets no connection, or loses it. */
export interface Retry {
  /** Beside the first. */
  attempts: number;
  /** Statuses of answers. */
  codes: readonly number[];
  /** When the server says nothing for as long as it may. */
  afterSilence: boolean;
}

export interface Certificate {
  /** The chain, then the key, as re-encoded by us. */
  pem: string;
  /** Names by which clients ask for it. */
  hosts: readonly string[];
  /** It is for names that no other has, too. */
  isDefault?: boolean;
}

/** `tls`: whoever connects says for which host, and that decides where the connection ends. */
export type PortProtocol = 'http' | 'https' | 'tls' | 'tcp';

export interface Problem {
  /** One CamelCase word. */
  reason: string;
  message: string;
}

export interface Routes {
  /**
   * Of a Gateway, whose proxies listen on these, and whose hosts and sites begin with the port and a slash. Absent: of Ingresses, on the
   * ports that all proxies have.
   */
  ports?: ReadonlyMap<number, PortProtocol>;
  /** `shop.example`, or `.example` for all names with one more label, → its site: what paths are looked up under. */
  hosts: ReadonlyMap<string, string>;
  /** Site and whole path → target: a backend, or a plan. */
  exact: ReadonlyMap<string, string>;
  /** Site and the beginning of a path, with a slash at its end → target. */
  prefixes: ReadonlyMap<string, string>;
  /** Place, with `=` before it if it is in `exact` → the rule that leads from there to a backend. Plans know their own. */
  rules?: ReadonlyMap<string, string>;
  /** By their names, as in targets. */
  plans: ReadonlyMap<string, Plan>;
  /** `namespace:service:port` → its servers by name. */
  backends: ReadonlyMap<string, ReadonlyMap<string, Server>>;
  /** Of backends that try again otherwise than all do; a name always has the same. */
  retries?: ReadonlyMap<string, Retry>;
  /** By `namespace/name` of their Secrets. */
  certificates: ReadonlyMap<string, Certificate>;
  /** PEM of the cluster's authority for services; absent while nobody knows it, or has to. */
  serviceAuthority?: string;
  /** SHA-256 in hex of the bearer token for metrics that name routes and Services. Absent: these are not served. */
  metricsTokenDigest?: string | undefined;
  /** Host → the thumbprint of the account for which an authority asks whether the host is served here. */
  challenges: ReadonlyMap<string, string>;
}

/** What a rule is called in logs and metrics: `HTTPRoute/default/shop/0`. It has no characters that mean anything there, or in a map. */
export function ruleName(kind: string, { metadata: { namespace, name } }: KubeObject, rule: string): string {
  return [kind, namespace ?? '', name, rule]
    .map((part) => part.replace(/[^\w.-]/g, '_').slice(0, 253))
    .join('/');
}

/** Of unclaimed hosts. */
export const anySite = '*';
/** In `exact`: who gets what nobody else does. */
export const fallback = '!';
/** Backends that are always there, and never have servers: requests get 503 of the one and 500 of the other. */
export const unavailable = 'unavailable';
export const broken = 'broken';
/** Responds with 403, in place of a backend whose access control Gantry cannot enforce. */
export const forbidden = 'forbidden';
/** The same for whole connections, which end. */
export const refused = 'refused';
