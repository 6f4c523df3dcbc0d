/** GRPCRoute (gateway.networking.k8s.io/v1): routes gRPC calls to Services. */
import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { describedObject, list, objectShape, oneOf, optional, text, withDefault } from '../shapes.ts';
import { hostnamesColumn, matchCountCauses } from './http-route.ts';
import {
  backendsWith,
  commonRouteFields,
  hostnames,
  parentCauses,
  routeStatus,
  ruleNameCauses,
  sectionName,
  sessionPersistence,
} from './reference-shapes.ts';
import { filterCauses, grpcFilters, headerMatches } from './route-filters.ts';

const matchShape = describedObject('A call matches if it meets all of these conditions.', {
  method: optional(
    describedObject('The gRPC service and method to match. If unset, all calls match.', {
      type: withDefault(
        oneOf(['Exact', 'RegularExpression'], 'How to match the service and method names.'),
        'Exact',
      ),
      service: optional(text('The gRPC service name, including its package.', { maxLength: 1024 })),
      method: optional(text('Name of the method.', { maxLength: 1024 })),
    }),
  ),
  headers: headerMatches('Metadata that the call must have.'),
});

const ruleShape = describedObject(
  'A rule matches calls, applies filters and forwards the calls to backends.',
  {
    name: optional(sectionName('Name of the rule.')),
    matches: optional(
      list(
        matchShape,
        'The rule applies to calls that satisfy any of these matches. If unset, it applies to all calls.',
        { maxItems: 64 },
      ),
    ),
    filters: optional(grpcFilters),
    backendRefs: backendsWith(grpcFilters, 'calls'),
    sessionPersistence,
  },
);

const grpcRouteShape = objectShape(names.GRPCRoute, 'A GRPCRoute routes gRPC calls to Services.', {
  spec: withDefault(
    describedObject('The Gateways, host names and rules of the route.', {
      ...commonRouteFields,
      hostnames: optional(hostnames),
      rules: optional(list(ruleShape, 'The routing rules.', { maxItems: 16 })),
    }),
    {},
  ),
  status: routeStatus,
});

export type GrpcRoute = Static<typeof grpcRouteShape>;
export type GrpcRule = Static<typeof ruleShape>;
export type GrpcMatch = Static<typeof matchShape>;

export const grpcRouteKind = defineKind<GrpcRoute>({
  ...names.GRPCRoute,
  schema: grpcRouteShape,
  storageVersion: names.GRPCRoute.version,
  earlierVersions: [],
  columns: [nameColumn, hostnamesColumn, ageColumn],
  strategy: {
    hasStateAnnotations: true,
    validate: ({ spec: { parentRefs, rules = [] } }) => [
      ...parentCauses(parentRefs),
      ...ruleNameCauses(rules),
      ...matchCountCauses(rules),
      ...rules.flatMap(ruleCauses),
    ],
  },
});

function ruleCauses({ matches = [], filters, backendRefs = [] }: GrpcRule, at: number): Cause[] {
  const field = `spec.rules[${at}]`;
  return [
    ...filterCauses(filters, `${field}.filters`),
    ...backendRefs.flatMap((backend, index) =>
      filterCauses(backend.filters, `${field}.backendRefs[${index}].filters`),
    ),
    ...matches.flatMap(({ method }, index) => methodCauses(method, `${field}.matches[${index}].method`)),
  ];
}

function methodCauses(wanted: GrpcMatch['method'], field: string): Cause[] {
  if (!wanted) return [];
  const { type, service, method } = wanted;
  const isExact = type === 'Exact';
  return [
    ...causeIf(field, !service && !method && "One or both of 'service' or 'method' must be specified"),
    ...causeIf(
      `${field}.service`,
      isExact &&
        service &&
        !/^\.?[a-z_]\w*(\.[a-z_]\w*)*$/i.test(service) &&
        'must only contain valid characters (dot-separated names of letters, digits and underscores, each not starting with a digit)',
    ),
    ...causeIf(
      `${field}.method`,
      isExact &&
        method &&
        !/^[a-z_]\w*$/i.test(method) &&
        'must only contain valid characters (letters, digits and underscores, not starting with a digit)',
    ),
  ];
}
