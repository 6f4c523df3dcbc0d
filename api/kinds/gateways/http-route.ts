/** HTTPRoute (gateway.networking.k8s.io/v1): routes HTTP requests to Services. */
import type { Static } from 'typebox';
import { sumDurationMs } from '../../../lib/duration.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  describedObject,
  list,
  objectShape,
  oneOf,
  opaqueObject,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import {
  backendsWith,
  commonRouteFields,
  duration,
  hostnames,
  parentCauses,
  routeStatus,
  ruleNameCauses,
  sectionName,
  sessionPersistence,
} from './reference-shapes.ts';
import {
  filterCauses,
  headerMatches,
  headerName,
  httpFilters,
  methods,
  replacesPrefix,
} from './route-filters.ts';

const anyPath = { type: 'PathPrefix', value: '/' };

const matchShape = describedObject('A request matches if it meets all of these conditions.', {
  path: withDefault(
    describedObject('The request path to match.', {
      type: withDefault(
        oneOf(
          ['Exact', 'PathPrefix', 'RegularExpression'],
          'How to match the path. Exact matches the whole path; PathPrefix matches whole leading path segments.',
        ),
        'PathPrefix',
      ),
      value: withDefault(text('The path or path prefix to match.', { maxLength: 1024 }), '/'),
    }),
    anyPath,
  ),
  headers: headerMatches('Headers that the request must have.'),
  queryParams: optional(
    list(
      closedObject({
        type: withDefault(
          oneOf(['Exact', 'RegularExpression'], 'How to match the value of the query parameter.'),
          'Exact',
        ),
        name: headerName('The name of the query parameter.'),
        value: text('The value to match.', { minLength: 1, maxLength: 1024 }),
      }),
      'Query parameters that the request must have.',
      { maxItems: 16, mapKeys: ['name'] },
    ),
  ),
  method: optional(oneOf(methods, 'The HTTP method to match.')),
});

const ruleShape = describedObject(
  'A rule matches requests, applies filters and forwards the requests to backends.',
  {
    name: optional(sectionName('Name of the rule.')),
    matches: withDefault(
      list(matchShape, 'The rule applies to requests that satisfy any of these matches.', { maxItems: 64 }),
      [{ path: anyPath }],
    ),
    filters: optional(httpFilters),
    backendRefs: backendsWith(httpFilters, 'requests'),
    timeouts: optional(
      describedObject('The timeouts for requests that match this rule.', {
        request: optional(
          duration(
            'The maximum time that the Gateway may take to respond to a client request. 0s disables the timeout.',
          ),
        ),
        backendRequest: optional(duration('The timeout for a request to the backend. 0s disables it.')),
      }),
    ),
    retry: optional(
      opaqueObject(
        'The retry policy: the maximum number of `attempts`, the status `codes` to retry, and the `backoff`.',
      ),
    ),
    sessionPersistence,
  },
);

const httpRouteShape = objectShape(names.HTTPRoute, 'An HTTPRoute routes HTTP requests to Services.', {
  spec: withDefault(
    describedObject('The Gateways, host names and rules of the route.', {
      ...commonRouteFields,
      hostnames: optional(hostnames),
      rules: withDefault(list(ruleShape, 'The routing rules.', { maxItems: 16 }), [
        { matches: [{ path: anyPath }] },
      ]),
    }),
    {},
  ),
  status: routeStatus,
});

export type HttpRoute = Static<typeof httpRouteShape>;
export type HttpRule = Static<typeof ruleShape>;
export type HttpMatch = Static<typeof matchShape>;

export const hostnamesColumn = textColumn(
  'Hostnames',
  'The host names that the route matches.',
  ({ spec }: { spec: { hostnames?: string[] } }) => (spec.hostnames ? JSON.stringify(spec.hostnames) : ''),
);

export const httpRouteKind = defineKind<HttpRoute>({
  ...names.HTTPRoute,
  schema: httpRouteShape,
  storageVersion: names.HTTPRoute.version,
  earlierVersions: ['v1beta1'],
  columns: [nameColumn, hostnamesColumn, ageColumn],
  strategy: {
    hasStateAnnotations: true,
    validate: ({ spec }) => [
      ...parentCauses(spec.parentRefs),
      ...ruleNameCauses(spec.rules),
      ...matchCountCauses(spec.rules),
      ...spec.rules.flatMap((rule, index) => ruleCauses(rule, `spec.rules[${index}]`)),
    ],
  },
});

export function matchCountCauses(rules: readonly { matches?: readonly unknown[] }[]): Cause[] {
  const count = rules.reduce((sum, { matches = [] }) => sum + matches.length, 0);
  return causeIf(
    'spec.rules',
    count > 128 && 'the total number of matches across all rules in a route must be less than 128',
  );
}

function ruleCauses({ matches, filters = [], backendRefs = [], timeouts }: HttpRule, field: string): Cause[] {
  const { request = '0s', backendRequest = '0s' } = timeouts ?? {};
  const hasOnePrefix = matches.length === 1 && matches[0]?.path.type === 'PathPrefix';
  const all = [...filters, ...backendRefs.flatMap((backend) => backend.filters ?? [])];
  return [
    ...matches.flatMap(({ path }, index) => pathCauses(path, `${field}.matches[${index}].path.value`)),
    ...filterCauses(filters, `${field}.filters`),
    ...backendRefs.flatMap((backend, index) =>
      filterCauses(backend.filters, `${field}.backendRefs[${index}].filters`),
    ),
    ...causeIf(
      field,
      backendRefs.length > 0 &&
        filters.some(({ type }) => type === 'RequestRedirect') &&
        'RequestRedirect filter must not be used together with backendRefs',
    ),
    ...causeIf(
      field,
      !hasOnePrefix &&
        all.some(replacesPrefix) &&
        'When using a filter with path.replacePrefixMatch, exactly one PathPrefix match must be specified',
    ),
    ...causeIf(
      `${field}.timeouts`,
      sumDurationMs(request) > 0 &&
        sumDurationMs(backendRequest) > sumDurationMs(request) &&
        'backendRequest timeout cannot be longer than request timeout',
    ),
  ];
}

const pathCharacters = /^(?:[-A-Za-z0-9/._~!$&'()*+,;=:@]|%[0-9a-fA-F]{2})+$/;

function pathCauses({ type, value }: HttpMatch['path'], field: string): Cause[] {
  if (type === 'RegularExpression') return [];
  const odd = ['//', '/./', '/../', '%2f', '%2F', '#'].find((part) => value.includes(part));
  const end = ['/..', '/.'].find((part) => value.endsWith(part));
  return [
    ...causeIf(field, !value.startsWith('/') && "must be an absolute path and start with '/'"),
    ...causeIf(field, odd && `must not contain '${odd}'`),
    ...causeIf(field, end && `must not end with '${end}'`),
    ...causeIf(
      field,
      !pathCharacters.test(value) && `must only contain valid characters (matching ${pathCharacters.source})`,
    ),
  ].slice(0, 1);
}
