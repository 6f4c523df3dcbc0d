/** GRPCRoute (gateway.networking.k8s.io/v1): routes gRPC calls to Services. */
import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, list, objectShape, oneOf, optional, text, withDefault } from '../shapes.ts';
import { hostnamesColumn, matchCountCauses } from './http-route.ts';
import {
  backendFields,
  commonRouteFields,
  hostnames,
  parentCauses,
  routeStatus,
  ruleNameCauses,
  sectionName,
  sessionPersistence,
} from './reference-shapes.ts';
import { filterCauses, grpcFilters, headerMatches } from './route-filters.ts';

const matchShape = closedObject(
  {
    method: optional(
      closedObject(
        {
          type: withDefault(
            oneOf(['Exact', 'RegularExpression'], 'How to match the service and method names.'),
            'Exact',
          ),
          service: optional(text('The gRPC service name, including its package.', { maxLength: 1024 })),
          method: optional(text('Name of the method.', { maxLength: 1024 })),
        },
        { description: 'The gRPC service and method to match. If unset, all calls match.' },
      ),
    ),
    headers: headerMatches('Metadata that the call must have.'),
  },
  { description: 'A call matches if it meets all of these conditions.' },
);

const ruleShape = closedObject(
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
    backendRefs: optional(
      list(
        closedObject(
          {
            ...backendFields,
            filters: optional({
              ...grpcFilters,
              description: 'Filters applied only to calls sent to this backend.',
            }),
          },
          {
            description:
              'A backend Service. A Service in another namespace requires a ReferenceGrant in that namespace.',
          },
        ),
        'The backends that matching calls are sent to.',
        { maxItems: 16 },
      ),
    ),
    sessionPersistence,
  },
  { description: 'A rule matches calls, applies filters and forwards the calls to backends.' },
);

const description = 'A GRPCRoute routes gRPC calls to Services.';

const grpcRouteShape = objectShape(
  names.GRPCRoute,
  {
    spec: withDefault(
      closedObject(
        {
          ...commonRouteFields,
          hostnames: optional(hostnames),
          rules: optional(list(ruleShape, 'The routing rules.', { maxItems: 16 })),
        },
        { description: 'The Gateways, host names and rules of the route.' },
      ),
      {},
    ),
    status: routeStatus,
  },
  description,
);

export type GrpcRoute = Static<typeof grpcRouteShape>;
export type GrpcRule = Static<typeof ruleShape>;
export type GrpcMatch = Static<typeof matchShape>;

export const grpcRouteKind = defineKind<GrpcRoute>({
  ...names.GRPCRoute,
  description,
  schema: grpcRouteShape,
  statusSubresource: true,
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
