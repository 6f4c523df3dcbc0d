/** Says what went wrong with the connections of one probe, if anything. Pure functions. */

import { timestamp } from '../../../api/meta/object-meta.ts';
import { type ProbeAttempt, probeLimits, type Refusal } from '../../../api/meta/streams/network-probes.ts';
import type { Observation } from './prober.ts';
import { protocolNames } from './protocols.ts';

export interface Trouble {
  reason: string;
  /** Follows the name of the server, as in `refuses connections`. */
  text: string;
  /** Where the cause can lie: on the way or at the server, only on the way, or in the server's program. */
  place: 'Connect' | 'Network' | 'Silence' | 'Server';
  /** Set if requests may well succeed in spite of it. */
  isMild?: boolean;
  /** Set if it does not say why. */
  isSymptom?: boolean;
  address: string;
}

/** The kernel repeats a lost SYN after one second. */
const resendMs = 900;
const slowConnectMs = { inside: 100, outside: 600 };
const slowResponseMs = 1000;
/** A server or prober that has needed longer for next to nothing is too busy for a timeout to mean much. */
export const starvedMs = 500;

const refusals: Record<Refusal, string> = {
  TooManyConnections:
    'refuses new clients, because it has too many connections (its connection limit is reached)',
  NotAcceptingYet: 'does not accept clients, because it is starting up, recovering or shutting down',
  ClientNotAllowed: "rejects the client's address or user by its access rules",
  ClientBlocked: "has blocked the client's address after too many broken connections (max_connect_errors)",
  Busy: 'is busy with a script or command that does not end, and answers BUSY',
  CannotPersist: 'refuses writes, because it cannot save to disk (MISCONF)',
  NoPrimary: 'refuses requests, because it has lost its primary',
};
/** These follow from another fault, such as a full volume. */
const consequences: readonly Refusal[] = ['NotAcceptingYet', 'CannotPersist', 'NoPrimary'];
const accessRules: Record<string, string> = { postgres: ' (pg_hba.conf)', redis: ' (protected mode)' };

const connectErrors: Record<string, [reason: string, text: string]> = {
  Timeout: ['ConnectionTimedOut', 'does not respond to connection attempts, which time out'],
  ECONNREFUSED: ['ConnectionRefused', 'refuses connections'],
  EHOSTUNREACH: ['NoRoute', 'is unreachable (no route to host)'],
  ENETUNREACH: ['NoRoute', 'is unreachable (no route to its network)'],
  EADDRNOTAVAIL: [
    'NoLocalPort',
    'cannot be reached, because the client has no free local port (EADDRNOTAVAIL)',
  ],
};

export interface Expectation {
  /** Whether the server is in the cluster, and so should be near. */
  isInside: boolean;
  /** Whether the client checks that the certificate is for the name. */
  checksName?: boolean;
  /** Whether the client has complained of a certificate. */
  distrusts?: boolean;
}

export function troubleIn(
  observation: Observation | undefined,
  expectation: Expectation,
): Trouble | undefined {
  if (!observation?.attempts.length) return undefined;
  const { attempts, probe } = observation;
  const refused = attempts.find(({ refusal }) => refusal);
  if (refused) {
    const reason = refused.refusal!;
    const rules = reason === 'ClientNotAllowed' ? (accessRules[probe.protocol ?? ''] ?? '') : '';
    return {
      reason,
      text: refusals[reason] + rules,
      place: 'Server',
      isSymptom: consequences.includes(reason),
      address: refused.address,
    };
  }
  return (
    certificateTrouble(observation, expectation) ??
    failure(observation) ??
    slowness(observation, expectation) ??
    serverError(observation)
  );
}

function failure({ attempts, probe, lagMs, timeoutMs }: Observation): Trouble | undefined {
  const plain = attempts.filter(({ isPadded }) => !isPadded);
  // A prober that hardly ran has not given the server its time.
  const counts = ({ failure }: ProbeAttempt): boolean =>
    failure !== undefined && (failure.code !== 'Timeout' || lagMs < timeoutMs / 2);
  const failed = plain.filter(counts);
  if (!failed[0]) return undefined;
  const { address } = failed[0];
  const { step, code } = failed[0].failure!;
  const share = failed.length < plain.length ? ` in ${failed.length} of ${plain.length} attempts` : '';
  const protocol = protocolNames[probe.protocol ?? 'tcp'];
  const request =
    step === 'Tls' ? 'a TLS handshake' : probe.path ? `GET ${probe.path}` : `a ${protocol} request`;
  if (step === 'Connect') {
    const [reason, text] = connectErrors[code] ?? ['ConnectionFailed', `cannot be reached (${code})`];
    const isMild = share !== '' && code === 'Timeout' && failed.length === 1;
    return { reason, text: text + share, place: 'Connect', isMild, address };
  }
  if (code === 'Timeout') {
    const text = `accepts connections, but does not respond to ${request} within ${(timeoutMs / 1000).toFixed(1)}s${share}`;
    // On a node that is short of CPU, a server that works can be this slow.
    const isMild = share !== '' || lagMs > starvedMs;
    return { reason: 'NotResponding', text, place: 'Silence', isMild, isSymptom: true, address };
  }
  if (code === 'WrongProtocol') {
    const text = `does not speak ${step === 'Tls' ? 'TLS' : protocol} on that port`;
    return { reason: 'WrongProtocol', text, place: 'Server', address };
  }
  const text =
    code === 'Closed'
      ? `closes or resets connections without responding${probe.protocol === 'tcp' ? '' : ` to ${request}`}${share}`
      : `fails ${request} with ${code}`;
  // A server that demands a client certificate, or has an allowlist of its own, does this to a probe alone.
  return {
    reason: 'ConnectionClosed',
    text,
    place: 'Server',
    isMild: true,
    isSymptom: code === 'Closed',
    address,
  };
}

export function certificateTrouble(
  { attempts, nowMs, probe }: Observation,
  { checksName, distrusts }: Omit<Expectation, 'isInside'>,
): Trouble | undefined {
  const { certificate, address = '' } = attempts.find((each) => each.certificate) ?? {};
  if (!certificate) return undefined;
  const { names, isForName, notBeforeMs, notAfterMs, issuerNotAfterMs = nowMs, trustError } = certificate;
  const found = (reason: string, text: string): Trouble => ({
    reason,
    text: `presents a TLS certificate that ${text}`,
    place: 'Server',
    // Many clients of databases, and proxies, encrypt without verifying.
    isMild: !checksName && !distrusts,
    address,
  });
  if (notAfterMs < nowMs) return found('CertificateExpired', `expired at ${timestamp(notAfterMs)}`);
  // A client that knows another path to a root may still accept the chain.
  if (issuerNotAfterMs < nowMs)
    return {
      ...found(
        'CertificateExpired',
        `has an issuer in its chain that expired at ${timestamp(issuerNotAfterMs)}`,
      ),
      isMild: !distrusts,
    };
  if (notBeforeMs > nowMs)
    return found(
      'CertificateNotYetValid',
      `is not valid before ${timestamp(notBeforeMs)}, while the clock shows ${timestamp(nowMs)}`,
    );
  if (!isForName && (checksName || distrusts))
    return found(
      'CertificateNameMismatch',
      `is not valid for ${probe.serverName ?? probe.host}, but for ${names.join(', ')}`,
    );
  if (trustError === 'CERT_HAS_EXPIRED')
    return { ...found('CertificateExpired', 'has an expired issuer in its chain'), isMild: !distrusts };
  return trustError && distrusts
    ? found('CertificateNotTrusted', `no public authority vouches for (${trustError})`)
    : undefined;
}

function slowness({ attempts, lagMs, probe }: Observation, { isInside }: Expectation): Trouble | undefined {
  const { address } = attempts[0]!;
  const plain = attempts.filter(({ isPadded, failure }) => !isPadded && !failure);
  if (plain.length === 0) return undefined;
  const connects = attempts.flatMap(({ connectMs }) => connectMs ?? []);
  const connectMs = Math.min(...connects);
  const responseMs = Math.min(...plain.map((each) => each.responseMs ?? 0));
  const mild = (reason: string, text: string): Trouble => ({
    reason,
    text,
    place: 'Network',
    isMild: true,
    address,
  });
  const repeated = connects.filter((ms) => ms - connectMs > resendMs && lagMs < starvedMs).length;
  if (repeated > 0)
    return mild(
      'PacketLoss',
      `is reached with packet loss: ${repeated} of ${attempts.length} connection attempts had to be repeated`,
    );
  if (connectMs - lagMs > slowConnectMs[isInside ? 'inside' : 'outside'])
    return mild('SlowNetwork', `is reached with high network latency: a round trip takes ${connectMs} ms`);
  if (responseMs - lagMs > slowResponseMs) {
    const text = `is slow: it takes ${responseMs} ms to respond to ${probe.path ? `GET ${probe.path}` : 'a trivial request'}`;
    return { ...mild('SlowResponse', text), place: 'Server', isSymptom: true };
  }
  const slowestMs = Math.max(...plain.map((each) => each.responseMs ?? 0));
  const padded = attempts.find(({ isPadded }) => isPadded);
  const size = `${probeLimits.paddingBytes} bytes`;
  if (
    padded?.failure?.code === 'Timeout' &&
    padded.failure.step !== 'Connect' &&
    Math.max(lagMs, slowestMs) < starvedMs
  ) {
    const text = `responds to small requests, but not to one of ${size}: large packets are dropped, as with a wrong MTU`;
    return { reason: 'LargePacketsDropped', text, place: 'Network', address };
  }
  if (slowestMs > starvedMs || (padded?.responseMs ?? 0) - slowestMs - lagMs <= slowResponseMs)
    return undefined;
  return mild(
    'LowBandwidth',
    `needs ${padded?.responseMs} ms for a request of ${size}: the bandwidth is limited, or packets are lost`,
  );
}

function serverError({ attempts, probe }: Observation): Trouble | undefined {
  const failed = attempts.find(
    ({ status = 0, isPadded }) => !isPadded && (status === 429 || (status >= 500 && status !== 501)),
  );
  if (!failed) return undefined;
  const text = `responds to GET ${probe.path} with status ${failed.status}`;
  return {
    reason: 'ErrorResponse',
    text,
    place: 'Server',
    isMild: true,
    isSymptom: true,
    address: failed.address,
  };
}

/** Describes a probe without trouble. */
export function successText({ attempts, probe, skipped }: Observation): string {
  const done = attempts.find(({ failure }) => !failure);
  if (skipped) return `was not tested, because ${skipped}`;
  if (attempts.length === 0) return 'has a name that resolves';
  if (!done) return 'gave no clear result';
  const { connectMs = 0, responseMs = 0, status, role } = done;
  const time = `in ${connectMs + responseMs} ms`;
  if (status !== undefined) return `responds to GET ${probe.path} with ${status} ${time}`;
  if (probe.protocol === 'tcp' || !probe.protocol) return `accepts connections ${time}`;
  const state =
    role && { primary: '', replica: ' as a replica', protected: ', and demands a password' }[role];
  return `responds to ${protocolNames[probe.protocol]} ${time}${state ?? ''}`;
}
