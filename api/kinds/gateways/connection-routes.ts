/**
 * TCPRoute and TLSRoute (gateway.networking.k8s.io/v1) route whole connections to Services, regardless of the
 * application protocol.
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, objectShape, optional } from '../shapes.ts';
import {
  commonRouteFields,
  connectionRules,
  hostnames,
  parentCauses,
  routeStatus,
} from './reference-shapes.ts';

const tcpDescription = 'A TCPRoute routes the TCP connections of a Gateway listener to Services.';

const tcpRouteShape = objectShape(
  names.TCPRoute,
  {
    spec: closedObject(
      { ...commonRouteFields, rules: connectionRules },
      { description: 'The Gateways to attach to, and the backends for their connections.' },
    ),
    status: routeStatus,
  },
  tcpDescription,
);
export type TcpRoute = Static<typeof tcpRouteShape>;

export const tcpRouteKind = defineKind<TcpRoute>({
  ...names.TCPRoute,
  description: tcpDescription,
  schema: tcpRouteShape,
  statusSubresource: true,
  storageVersion: names.TCPRoute.version,
  earlierVersions: ['v1alpha2'],
  columns: [nameColumn, ageColumn],
  strategy: { hasStateAnnotations: true, validate: ({ spec }) => parentCauses(spec.parentRefs) },
});

const tlsDescription = 'A TLSRoute routes TLS connections to Services by host name (SNI).';

const tlsRouteShape = objectShape(
  names.TLSRoute,
  {
    spec: closedObject(
      { ...commonRouteFields, hostnames: optional(hostnames), rules: connectionRules },
      { description: 'The SNI host names to match, and the backends for their connections.' },
    ),
    status: routeStatus,
  },
  tlsDescription,
);
export type TlsRoute = Static<typeof tlsRouteShape>;

export const tlsRouteKind = defineKind<TlsRoute>({
  ...names.TLSRoute,
  description: tlsDescription,
  schema: tlsRouteShape,
  statusSubresource: true,
  storageVersion: names.TLSRoute.version,
  earlierVersions: ['v1alpha3', 'v1alpha2'],
  columns: [nameColumn, ageColumn],
  strategy: { hasStateAnnotations: true, validate: ({ spec }) => parentCauses(spec.parentRefs) },
});
