/** What is right and wrong with the listeners of a Gateway, each by itself and beside the others. Pure. */
import type { X509Certificate } from 'node:crypto';
import { mayName } from '../../api/kinds/gateways/granted.ts';
import { names } from '../../api/kinds/names.ts';
import type { Gateway, ReferenceGrant } from '../../api/kinds/resources.ts';
import { certificateIn, namesOf } from '../ingress/certificate.ts';
import { proxyPorts } from '../ingress/proxy-job.ts';
import type { Problem } from '../ingress/routes.ts';
import { covers, overlap } from './hostnames.ts';
import type { GatewayWorld, Route } from './world.ts';

type Listener = Gateway['spec']['listeners'][number];
export type Protocol = 'HTTP' | 'HTTPS' | 'TLS' | 'TCP';

export interface ServedCertificate {
  /** `namespace/name` of its Secret. */
  key: string;
  pem: string;
  certificate: X509Certificate;
  hosts: readonly string[];
}

export interface JudgedListener {
  name: string;
  port: number;
  /** `` is for all. */
  hostname: string;
  /** Undefined: one that is not served. */
  protocol: Protocol | undefined;
  /** TLS connections are passed on as they come. */
  isPassedOn: boolean;
  allowed: Listener['allowedRoutes'];
  /** Kinds of routes that it takes. */
  kinds: readonly Route['kind'][];
  certificates: readonly ServedCertificate[];
  /** What keeps it from being served. */
  conflict: Problem | undefined;
  refusal: Problem | undefined;
  /** What of that which it names is not there, or may not be named. */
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
  isPassedOn,
}: JudgedListener): boolean =>
  !conflict && !refusal && (!hasCertificates(protocol) || isPassedOn || certificates.length > 0);

const hasCertificates = (protocol: Protocol | undefined): boolean =>
  protocol === 'HTTPS' || protocol === 'TLS';

export function judgeListeners(gateway: Gateway, world: GatewayWorld): JudgedListener[] {
  const alone = gateway.spec.listeners.map((listener) => judgeAlone(gateway, listener, world));
  return alone.map((listener) => {
    const others = alone.filter(
      (other) => other !== listener && other.port === listener.port && other.protocol,
    );
    const isTls = (each: JudgedListener): boolean => hasCertificates(each.protocol);
    return {
      ...listener,
      conflict: listener.protocol && conflictWith(listener, others),
      hasOverlap:
        isTls(listener) && others.some((other) => isTls(other) && overlap(other.hostname, listener.hostname)),
    };
  });
}

function judgeAlone(gateway: Gateway, listener: Listener, world: GatewayWorld): JudgedListener {
  const { name, port, hostname = '', tls, allowedRoutes } = listener;
  const written = listener.protocol.toUpperCase();
  const protocol = Object.hasOwn(kindsFor, written) ? (written as Protocol) : undefined;
  const possible = protocol ? kindsFor[protocol] : [];
  const wanted = allowedRoutes.kinds ?? [];
  const isKnown = ({ group, kind }: (typeof wanted)[number]): boolean =>
    group === names.Gateway.group && possible.some((each) => each === kind);
  const isPassedOn = tls?.mode === 'Passthrough';
  const needsCertificate = hasCertificates(protocol) && !isPassedOn;
  const found = needsCertificate ? certificatesOf(gateway, listener, world) : { certificates: [] };
  const odd = wanted.find((each) => !isKnown(each));
  return {
    name,
    port,
    hostname,
    protocol,
    isPassedOn,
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
            message: `${listener.protocol} is not served: HTTP, HTTPS, TLS and TCP are`,
          }
        : port === proxyPorts.metrics
          ? { reason: 'PortUnavailable', message: `port ${port} is for the metrics of the Gateway` }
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
            message: `${odd.kind}.${odd.group} does not go with the protocol ${protocol}`,
          }
        : found.problem,
  };
}

interface FrontendTls {
  validation?: { mode?: string };
}

/** The schema keeps `spec.tls` without checking it, so any part may be missing or of another type. */
function requiresClientCertificates({ spec }: Gateway, port: number): boolean {
  const { frontend } = (spec.tls ?? {}) as {
    frontend?: { default?: FrontendTls; perPort?: ({ port?: number; tls?: FrontendTls } | null)[] };
  };
  const perPort = Array.isArray(frontend?.perPort) ? frontend.perPort : [];
  const validation = (perPort.find((each) => each?.port === port)?.tls ?? frontend?.default)?.validation;
  return Boolean(validation) && validation?.mode !== 'AllowInsecureFallback';
}

/** Whoever connects must find one listener, and no more. */
function conflictWith(listener: JudgedListener, others: readonly JudgedListener[]): Problem | undefined {
  const familyOf = ({ protocol }: JudgedListener): string =>
    protocol === 'HTTPS' ? 'TLS' : String(protocol);
  const odd = others.find((other) => familyOf(other) !== familyOf(listener));
  if (odd)
    return {
      reason: 'ProtocolConflict',
      message: `port ${listener.port} cannot be for ${listener.protocol} here and ${odd.protocol} in the listener ${odd.name}`,
    };
  const same = others.find((other) => other.protocol === 'TCP' || other.hostname === listener.hostname);
  return (
    same && {
      reason: 'HostnameConflict',
      message: `the listener ${same.name} is for the same port and hosts`,
    }
  );
}

function certificatesOf(
  { metadata }: Gateway,
  { hostname, tls }: Listener,
  { grants, secret }: { grants: readonly ReferenceGrant[]; secret: GatewayWorld['secret'] },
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
      invalid(`${kind} ${name}: certificates are in Secrets`);
      continue;
    }
    if (!mayName(grants, { kind: names.Gateway.kind, namespace }, to)) {
      problem ??= {
        reason: 'RefNotPermitted',
        message: `no ReferenceGrant in ${to.namespace} allows Secret ${key}`,
      };
      continue;
    }
    const found = secret(key);
    const read = found ? certificateIn(found) : { problem: 'does not exist' };
    if ('problem' in read) invalid(`Secret ${key} ${read.problem}`);
    else certificates.push({ key, ...read, hosts: hostsOf(read.certificate, hostname) });
  }
  // One that is for none of its hosts is shown all the same: clients then say what is wrong with it.
  if (hostname && !certificates.some(({ hosts }) => hosts.includes(hostname)))
    certificates[0]?.hosts.push(hostname);
  if (!tls?.certificateRefs?.length) invalid('tls.certificateRefs names no Secret');
  return { certificates, ...(problem ? { problem } : {}) };
}

/** Those of the listener's hosts that the certificate is good for. */
function hostsOf(certificate: X509Certificate, hostname = ''): string[] {
  const names = namesOf(certificate).map((name) => name.toLowerCase());
  const isForAll = hostname !== '' && certificate.checkHost(hostname.replace(/^\*/, 'any')) !== undefined;
  return [...new Set([...(isForAll ? [hostname] : []), ...names.filter((name) => covers(hostname, name))])];
}
