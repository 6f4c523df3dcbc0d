/**
 * The network probes that a node agent sends on behalf of a task, and their results (design 0141). Pure functions.
 *
 * A client asks for them with `POST tasks/NAME/exec`, without an upgrade. The command is `gantry-probe`, and each
 * argument is one probe as JSON. Authorization, admission and the audit log therefore treat probes as a command.
 */
import { familyOf } from '../../../lib/ip-address.ts';
import { isJsonObject, tryParseJson } from '../../../lib/json.ts';
import { ApiError } from '../api-error.ts';

export const probeCommand = 'gantry-probe';
export const probeLimits = { probes: 24, attempts: 4, timeoutMs: 2500, paddingBytes: 2000 } as const;

const protocols = ['tcp', 'tls', 'http', 'https', 'postgres', 'mysql', 'redis'] as const;
export type ProbeProtocol = (typeof protocols)[number];

export interface NetworkProbe {
  /** A name, which is resolved as the task would resolve it, or an IP address. */
  host: string;
  /** If unset, the name is only resolved. */
  port?: number | undefined;
  /** Defaults to `tcp`. */
  protocol?: ProbeProtocol | undefined;
  /** The name for TLS and for the Host header. Defaults to `host`. */
  serverName?: string | undefined;
  /** The path of a GET request. */
  path?: string | undefined;
  /** The user and database that PostgreSQL checks against pg_hba.conf. A probe never has a password. */
  user?: string | undefined;
  database?: string | undefined;
  /** The number of connections, which defaults to 1. The fourth sends a request that needs a full-size packet. */
  attempts?: number | undefined;
}

export interface NameLookup {
  addresses: string[];
  source: 'hosts' | 'dns';
  /** `Failed` is an error from a nameserver, or its silence after it has answered other queries. */
  failure?: 'NotFound' | 'Failed' | 'NoResponse' | 'NoNameserver' | undefined;
  /** The full name that was found, or whose query failed. */
  query?: string | undefined;
  nameservers: string[];
  /** The nameservers that the task must wait for in vain, because they do not respond. */
  silent: string[];
  search: string[];
  ms: number;
}

/** Why a database turns clients away before it looks at their password. */
export type Refusal =
  | 'TooManyConnections'
  | 'NotAcceptingYet'
  | 'ClientNotAllowed'
  | 'ClientBlocked'
  | 'Busy'
  | 'CannotPersist'
  | 'NoPrimary';

export interface ProbeAttempt {
  address: string;
  isPadded?: boolean | undefined;
  connectMs?: number | undefined;
  /** The time from the connection to the response. */
  responseMs?: number | undefined;
  /** `code` is `Timeout`, `Closed`, `WrongProtocol`, or the code of a system or TLS error. */
  failure?: { step: 'Connect' | 'Tls' | 'Request'; code: string } | undefined;
  status?: number | undefined;
  /** The target of a redirect, without its query and credentials. */
  location?: string | undefined;
  refusal?: Refusal | undefined;
  /** What a Redis server says about itself. */
  role?: 'primary' | 'replica' | 'protected' | undefined;
  certificate?: PeerCertificateFacts | undefined;
}

export interface PeerCertificateFacts {
  names: string[];
  isForName: boolean;
  /** The period in which the server's own certificate is valid, in Unix milliseconds. */
  notBeforeMs: number;
  notAfterMs: number;
  /** When the first of the issuers' certificates that the server has sent expires. */
  issuerNotAfterMs?: number | undefined;
  /** OpenSSL's code if the public authorities do not vouch for the chain. The task may trust others. */
  trustError?: string | undefined;
}

export interface ProbeResult {
  /** Unset if the host is an address. */
  lookup?: NameLookup | undefined;
  /** Why nothing was sent. */
  skipped?: string | undefined;
  attempts: ProbeAttempt[];
}

/** Connections of the task's own programs that have been retransmitting for seconds. */
export interface StuckConnection {
  address: string;
  port: number;
  isEstablished: boolean;
}

export interface ProbeReport {
  /** In the order of the probes. */
  results: ProbeResult[];
  stuck: StuckConnection[];
  /** The node's time, by which the task judges certificates. */
  nowMs: number;
  /** The longest time for which the prober itself did not run. Its durations can be too long by as much. */
  lagMs: number;
  /** The time that the probes had. It is shorter than usual if the prober was slow to start. */
  timeoutMs: number;
}

type Rule = [isValid: (value: unknown) => boolean, expected: string];

const text = (pattern: RegExp, expected: string): Rule => [
  (value) => typeof value === 'string' && pattern.test(value),
  expected,
];
const upTo = (most: number): Rule => [
  (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= most,
  `an integer from 1 to ${most}`,
];
const [isName] = text(/^\w[\w.-]{0,253}$/, '');
const identifier = text(/^[\w.@$-]{1,63}$/, 'at most 63 letters, digits and the characters _.@$-');
const rules: Record<keyof NetworkProbe, Rule> = {
  host: [
    (value) => isName(value) || (typeof value === 'string' && familyOf(value) === 6 && !value.includes('%')),
    'a host name or an IP address',
  ],
  port: upTo(65_535),
  protocol: [(value) => protocols.includes(value as ProbeProtocol), `one of ${protocols.join(', ')}`],
  serverName: [isName, 'a host name'],
  path: text(/^\/[!-~]{0,255}$/, 'a path of at most 256 printable characters'),
  user: identifier,
  database: identifier,
  attempts: upTo(probeLimits.attempts),
};

/** Returns what is wrong with a probe, starting with the field, as in `.port: must be …`. */
export function probeProblem(probe: unknown): string | undefined {
  if (!isJsonObject(probe)) return ': must be a JSON object';
  for (const [field, value] of Object.entries({ host: null, ...probe })) {
    if (!Object.hasOwn(rules, field)) return `: unknown field ${JSON.stringify(field.slice(0, 50))}`;
    const [isValid, expected] = rules[field as keyof NetworkProbe];
    if (value !== undefined && !isValid(value)) return `.${field}: must be ${expected}`;
  }
  return undefined;
}

/** Parses the arguments of the command. Throws ApiError BadRequest. */
export function parseProbes(words: readonly string[]): NetworkProbe[] {
  if (words.length > probeLimits.probes)
    throw new ApiError(
      'BadRequest',
      `${probeCommand} takes at most ${probeLimits.probes} probes, but got ${words.length}`,
    );
  return words.map((word, at) => {
    const probe = word.length <= 2000 ? tryParseJson<NetworkProbe>(word) : undefined;
    const problem = probeProblem(probe);
    if (problem) throw new ApiError('BadRequest', `command[${at + 1}]${problem}`);
    return probe!;
  });
}
