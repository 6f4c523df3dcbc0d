/** HTTPRoute (gateway.networking.k8s.io/v1): which requests go to which Services. */
import type { Static } from 'typebox';
import { sumDurationMs } from '../../../lib/duration.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, kept, list, objectShape, oneOf, optional, text, withDefault } from '../shapes.ts';
import {
  backendFields,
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

const matchShape = closedObject(
  {
    path: withDefault(
      closedObject(
        {
          type: withDefault(
            oneOf(
              ['Exact', 'PathPrefix', 'RegularExpression'],
              'Exact: the whole path. PathPrefix: its beginning, by whole parts between slashes.',
            ),
            'PathPrefix',
          ),
          value: withDefault(text('The path, or its beginning.', { maxLength: 1024 }), '/'),
        },
        { description: 'Which paths.' },
      ),
      anyPath,
    ),
    headers: headerMatches('Headers that the request must have.'),
    queryParams: optional(
      list(
        closedObject({
          type: withDefault(oneOf(['Exact', 'RegularExpression'], 'How it is compared.'), 'Exact'),
          name: headerName('Its name.'),
          value: text('Its value.', { minLength: 1, maxLength: 1024 }),
        }),
        'Parameters that the request must have.',
        { maxItems: 16, mapKeys: ['name'] },
      ),
    ),
    method: optional(oneOf(methods, 'The method that it must have.')),
  },
  { description: 'Requests for which all of this is true.' },
);

const ruleShape = closedObject(
  {
    name: optional(sectionName('Name of the rule.')),
    matches: withDefault(
      list(matchShape, 'Which requests: those that one of these fits.', { maxItems: 64 }),
      [{ path: anyPath }],
    ),
    filters: optional(httpFilters),
    backendRefs: optional(
      list(
        closedObject(
          { ...backendFields, filters: optional({ ...httpFilters, description: 'For what it alone gets.' }) },
          { description: 'A Service. In another namespace, a ReferenceGrant there must allow it.' },
        ),
        'Who gets the requests.',
        { maxItems: 16 },
      ),
    ),
    timeouts: optional(
      closedObject(
        {
          request: optional(duration('How long the client waits for the answer; 0s: for ever.')),
          backendRequest: optional(duration('How long the Service may take for it; 0s: for ever.')),
        },
        { description: 'How long requests may take.' },
      ),
    ),
    retry: optional(
      kept(
        'When a request is sent again: `attempts`, how often at most; `codes`, after which statuses; `backoff`.',
      ),
    ),
    sessionPersistence,
  },
  { description: 'Some of the requests, and what is done with them.' },
);

const description = 'Which requests go to which services.';

const httpRouteShape = objectShape(
  names.HTTPRoute,
  {
    spec: withDefault(
      closedObject(
        {
          ...commonRouteFields,
          hostnames: optional(hostnames),
          rules: withDefault(list(ruleShape, 'What is done with which requests.', { maxItems: 16 }), [
            { matches: [{ path: anyPath }] },
          ]),
        },
        { description: 'The requests, and who gets them.' },
      ),
      {},
    ),
    status: routeStatus,
  },
  description,
);

export type HttpRoute = Static<typeof httpRouteShape>;
export type HttpRule = Static<typeof ruleShape>;
export type HttpMatch = Static<typeof matchShape>;

export const hostnamesColumn = {
  name: 'Hostnames',
  type: 'string' as const,
  description: 'Hosts that it is for.',
  cell: ({ spec }: { spec: { hostnames?: string[] } }) =>
    spec.hostnames ? JSON.stringify(spec.hostnames) : '',
};

export const httpRouteKind = defineKind<HttpRoute>({
  ...names.HTTPRoute,
  description,
  schema: httpRouteShape,
  statusSubresource: true,
  storageVersion: names.HTTPRoute.version,
  earlierVersions: ['v1beta1'],
  columns: [nameColumn, hostnamesColumn, ageColumn],
  strategy: {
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
