/**
 * TCPRoute and TLSRoute (gateway.networking.k8s.io/v1) route whole connections to Services, regardless of the
 * application protocol.
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { describedObject, objectShape, optional } from '../shapes.ts';
import {
  commonRouteFields,
  connectionRules,
  hostnames,
  parentCauses,
  routeStatus,
} from './reference-shapes.ts';

const tcpDescription = 'A TCPRoute routes the TCP connections of a Gateway listener to Services.';

const tcpRouteShape = objectShape(names.TCPRoute, tcpDescription, {
  spec: describedObject('The Gateways to attach to, and the backends for their connections.', {
    ...commonRouteFields,
    rules: connectionRules,
  }),
  status: routeStatus,
});
export type TcpRoute = Static<typeof tcpRouteShape>;

export const tcpRouteKind = defineKind<TcpRoute>({
  ...names.TCPRoute,
  schema: tcpRouteShape,
  storageVersion: names.TCPRoute.version,
  earlierVersions: ['v1alpha2'],
  columns: [nameColumn, ageColumn],
  strategy: { hasStateAnnotations: true, validate: ({ spec }) => parentCauses(spec.parentRefs) },
});

const tlsDescription = 'A TLSRoute routes TLS connections to Services by host name (SNI).';

const tlsRouteShape = objectShape(names.TLSRoute, tlsDescription, {
  spec: describedObject('The SNI host names to match, and the backends for their connections.', {
    ...commonRouteFields,
    hostnames: optional(hostnames),
    rules: connectionRules,
  }),
  status: routeStatus,
});
export type TlsRoute = Static<typeof tlsRouteShape>;

export const tlsRouteKind = defineKind<TlsRoute>({
  ...names.TLSRoute,
  schema: tlsRouteShape,
  storageVersion: names.TLSRoute.version,
  earlierVersions: ['v1alpha3', 'v1alpha2'],
  columns: [nameColumn, ageColumn],
  strategy: { hasStateAnnotations: true, validate: ({ spec }) => parentCauses(spec.parentRefs) },
});
