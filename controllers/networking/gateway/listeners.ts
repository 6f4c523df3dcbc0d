/**
 * Validates the listeners of a Gateway, both individually and for conflicts with each other. Pure functions.
 */
import type { X509Certificate } from 'node:crypto';
import { isReferenceAllowed } from '../../../api/kinds/gateways/reference-checks.ts';
import { names } from '../../../api/kinds/names.ts';
import type { Gateway, ReferenceGrant } from '../../../api/kinds/resources.ts';
import { type CertificateChain, certificateIn, namesOf } from '../ingress/certificate.ts';
import { proxyPorts } from '../ingress/proxy-job.ts';
import type { Problem } from '../ingress/routes.ts';
import type { GatewayClusterState, Route } from './cluster-state.ts';
import { covers, overlap } from './hostnames.ts';

type Listener = Gateway['spec']['listeners'][number];
export type Protocol = 'HTTP' | 'HTTPS' | 'TLS' | 'TCP';

export interface ServedCertificate extends CertificateChain {
  /** The `namespace/name` of the certificate's Secret. */
  key: string;
  hosts: readonly string[];
}

export interface ValidatedListener {
  name: string;
  port: number;
  /** The listener's hostname. The empty string matches all hosts. */
  hostname: string;
  /** The listener's protocol, or undefined if the protocol is not supported. */
  protocol: Protocol | undefined;
  /** Whether the TLS mode is Passthrough, so that connections are forwarded without being decrypted. */
  isPassthrough: boolean;
  allowed: Listener['allowedRoutes'];
  /** The route kinds that may attach to this listener. */
  kinds: readonly Route['kind'][];
  certificates: readonly ServedCertificate[];
  /**
   * The reason and message for the listener's Conflicted condition, if it clashes with another listener. The
   * proxy does not serve a conflicted listener.
   */
  conflict: Problem | undefined;
  refusal: Problem | undefined;
  /**
   * The reason and message for the listener's ResolvedRefs=False condition. Set if one of its route kinds or
   * certificate references is invalid, missing or not permitted.
   */
  unresolved: Problem | undefined;
  hasOverlap: boolean;
}

const kindsFor: Readonly<Record<Protocol, readonly Route['kind'][]>> = {
  HTTP: ['HTTPRoute', 'GRPCRoute'],
  HTTPS: ['HTTPRoute', 'GRPCRoute'],
  TLS: ['TLSRoute'],
  TCP: ['TCPRoute'],
};

export const isServed = ({
  conflict,
  refusal,
  protocol,
  certificates,
  isPassthrough,
}: ValidatedListener): boolean =>
  !conflict && !refusal && (!hasCertificates(protocol) || isPassthrough || certificates.length > 0);

const hasCertificates = (protocol: Protocol | undefined): boolean =>
  protocol === 'HTTPS' || protocol === 'TLS';

export function validateListeners(gateway: Gateway, world: GatewayClusterState): ValidatedListener[] {
  const alone = gateway.spec.listeners.map((listener) => validateListener(gateway, listener, world));
  return alone.map((listener) => {
    const others = alone.filter(
      (other) => other !== listener && other.port === listener.port && other.protocol,
    );
    const isTls = (each: ValidatedListener): boolean => hasCertificates(each.protocol);
    return {
      ...listener,
      conflict: listener.protocol && conflictWith(listener, others),
      hasOverlap:
        isTls(listener) && others.some((other) => isTls(other) && overlap(other.hostname, listener.hostname)),
    };
  });
}

function validateListener(
  gateway: Gateway,
  listener: Listener,
  world: GatewayClusterState,
): ValidatedListener {
  const { name, port, hostname = '', tls, allowedRoutes } = listener;
  const written = listener.protocol.toUpperCase();
  const protocol = Object.hasOwn(kindsFor, written) ? (written as Protocol) : undefined;
  const possible = protocol ? kindsFor[protocol] : [];
  const wanted = allowedRoutes.kinds ?? [];
  const isKnown = ({ group, kind }: (typeof wanted)[number]): boolean =>
    group === names.Gateway.group && possible.some((each) => each === kind);
  const isPassthrough = tls?.mode === 'Passthrough';
  const needsCertificate = hasCertificates(protocol) && !isPassthrough;
  const found = needsCertificate ? certificatesOf(gateway, listener, world) : { certificates: [] };
  const odd = wanted.find((each) => !isKnown(each));
  return {
    name,
    port,
    hostname,
    protocol,
    isPassthrough,
    allowed: allowedRoutes,
    kinds:
      wanted.length === 0
        ? possible
        : possible.filter((kind) => wanted.some((each) => isKnown(each) && each.kind === kind)),
    certificates: found.certificates,
    conflict: undefined,
    hasOverlap: false,
    refusal:
      protocol === undefined
        ? {
            reason: 'UnsupportedProtocol',
            message: `protocol ${listener.protocol} is not supported; use HTTP, HTTPS, TLS or TCP`,
          }
        : port === proxyPorts.metrics
          ? {
              reason: 'PortUnavailable',
              message: `port ${port} is reserved for the Gateway's metrics; use another port`,
            }
          : needsCertificate && requiresClientCertificates(gateway, port)
            ? {
                reason: 'UnsupportedValue',
                message: `spec.tls.frontend requires client certificates on port ${port}, which Gantry cannot verify; remove it, or use another GatewayClass`,
              }
            : undefined,
    unresolved:
      odd && protocol
        ? {
            reason: 'InvalidRouteKinds',
            message: `route kind ${odd.kind}.${odd.group} is not supported on a ${protocol} listener`,
          }
        : found.problem,
  };
}

interface FrontendTls {
  validation?: { mode?: string };
}

/**
 * Returns whether the Gateway requires client certificates on this port. The schema does not validate
 * `spec.tls`, so any field may be missing or have the wrong type.
 */
function requiresClientCertificates({ spec }: Gateway, port: number): boolean {
  const { frontend } = (spec.tls ?? {}) as {
    frontend?: { default?: FrontendTls; perPort?: ({ port?: number; tls?: FrontendTls } | null)[] };
  };
  const perPort = Array.isArray(frontend?.perPort) ? frontend.perPort : [];
  const validation = (perPort.find((each) => each?.port === port)?.tls ?? frontend?.default)?.validation;
  return Boolean(validation) && validation?.mode !== 'AllowInsecureFallback';
}

/**
 * Checks whether the listener conflicts with another listener on the same port, and returns the conflict if
 * so. Every connection must match exactly one listener.
 */
function conflictWith(
  listener: ValidatedListener,
  others: readonly ValidatedListener[],
): Problem | undefined {
  const familyOf = ({ protocol }: ValidatedListener): string =>
    protocol === 'HTTPS' ? 'TLS' : String(protocol);
  const odd = others.find((other) => familyOf(other) !== familyOf(listener));
  if (odd)
    return {
      reason: 'ProtocolConflict',
      message: `port ${listener.port} cannot serve both ${listener.protocol} (this listener) and ${odd.protocol} (listener ${odd.name})`,
    };
  const same = others.find((other) => other.protocol === 'TCP' || other.hostname === listener.hostname);
  return (
    same && {
      reason: 'HostnameConflict',
      message: `listener ${same.name} uses the same port and hostname`,
    }
  );
}

function certificatesOf(
  { metadata }: Gateway,
  { hostname, tls }: Listener,
  { grants, secret }: { grants: readonly ReferenceGrant[]; secret: GatewayClusterState['secret'] },
): { certificates: ServedCertificate[]; problem?: Problem } {
  const namespace = metadata.namespace ?? '';
  const certificates: (ServedCertificate & { hosts: string[] })[] = [];
  let problem: Problem | undefined;
  const invalid = (message: string): void => {
    problem ??= { reason: 'InvalidCertificateRef', message };
  };
  for (const reference of tls?.certificateRefs ?? []) {
    const { group, kind, name } = reference;
    const to = { group, kind, name, namespace: reference.namespace ?? namespace };
    const key = `${to.namespace}/${name}`;
    if (group !== '' || kind !== 'Secret') {
      invalid(`certificateRef ${kind} ${name} has an unsupported kind; only Secrets are supported`);
      continue;
    }
    if (!isReferenceAllowed(grants, { kind: names.Gateway.kind, namespace }, to)) {
      problem ??= {
        reason: 'RefNotPermitted',
        message: `no ReferenceGrant in namespace ${to.namespace} allows this Gateway to reference Secret ${key}`,
      };
      continue;
    }
    const found = secret(key);
    const read = found ? certificateIn(found) : { problem: 'does not exist' };
    if ('problem' in read) invalid(`Secret ${key} ${read.problem}`);
    else certificates.push({ key, ...read, hosts: hostsOf(read.certificate, hostname) });
  }
  // If no certificate covers the listener's hostname, serve the listener's first certificate anyway. Clients
  // then report a hostname mismatch.
  if (hostname && !certificates.some(({ hosts }) => hosts.includes(hostname)))
    certificates[0]?.hosts.push(hostname);
  if (!tls?.certificateRefs?.length) invalid('tls.certificateRefs must reference at least one Secret');
  return { certificates, ...(problem ? { problem } : {}) };
}

/** Returns the host names that match the listener's `hostname` and are covered by the certificate. */
function hostsOf(certificate: X509Certificate, hostname = ''): string[] {
  const names = namesOf(certificate).map((name) => name.toLowerCase());
  const isForAll = hostname !== '' && certificate.checkHost(hostname.replace(/^\*/, 'any')) !== undefined;
  return [...new Set([...(isForAll ? [hostname] : []), ...names.filter((name) => covers(hostname, name))])];
}
