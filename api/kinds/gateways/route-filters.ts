/** The filters of HTTPRoute, which modify requests and responses. GRPCRoute supports a subset. */
import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { requiredValue } from '../causes.ts';
import {
  closedObject,
  count,
  describedObject,
  flag,
  list,
  oneOf,
  opaqueObject,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import {
  backendObjectFields,
  group,
  kind,
  objectName,
  portNumber,
  preciseHostname,
} from './reference-shapes.ts';

export const methods = [
  'GET',
  'HEAD',
  'POST',
  'PUT',
  'DELETE',
  'CONNECT',
  'OPTIONS',
  'TRACE',
  'PATCH',
] as const;

export const headerName = (description: string) =>
  text(description, {
    minLength: 1,
    maxLength: 256,
    pattern: "^[A-Za-z0-9!#$%&'*+\\-.^_\\x60|~]+$",
    expected: 'an HTTP header name such as X-Request-Id',
  });

const headerFields = {
  name: headerName('The header name, which is case-insensitive.'),
  value: text('The header value.', {
    minLength: 1,
    maxLength: 4096,
    pattern: '^[!-~]+([\\t ]?[!-~]+)*$',
    expected: 'a string of printable ASCII characters, with single spaces only between words',
  }),
};
const headers = (description: string) =>
  optional(list(closedObject(headerFields), description, { maxItems: 16, mapKeys: ['name'] }));

const headerModifier = optional(
  describedObject('Changes headers.', {
    set: headers('Headers to set, replacing any existing values.'),
    add: headers('Headers to add, keeping any existing values.'),
    remove: optional(list(text('Name of a header.'), 'Headers to remove.', { maxItems: 16 })),
  }),
);
export type HeaderModifier = NonNullable<Static<typeof headerModifier>>;

const pathModifier = optional(
  describedObject('Changes the path.', {
    type: oneOf(
      ['ReplaceFullPath', 'ReplacePrefixMatch'],
      'Whether to replace the whole path or only the matched prefix.',
    ),
    replaceFullPath: optional(text('The new path.', { maxLength: 1024 })),
    replacePrefixMatch: optional(text('The replacement for the matched prefix.', { maxLength: 1024 })),
  }),
);
export type PathModifier = NonNullable<Static<typeof pathModifier>>;

const texts = (description: string, maxItems = 64) =>
  optional(
    list(text('An origin, HTTP method or header name in the CORS policy.'), description, { maxItems }),
  );

const headerFilters = {
  requestHeaderModifier: headerModifier,
  responseHeaderModifier: headerModifier,
  requestMirror: optional(
    describedObject('Mirrors requests to another Service and discards its responses.', {
      backendRef: describedObject('The backend that receives the mirrored requests.', backendObjectFields),
      percent: optional(count('The percentage of requests to mirror.', { maximum: 100 })),
      fraction: optional(
        describedObject('The fraction of requests to mirror.', {
          numerator: count('The numerator of the fraction of requests to mirror.'),
          denominator: withDefault(
            count('The denominator of the fraction of requests to mirror.', { minimum: 1 }),
            100,
          ),
        }),
      ),
    }),
  ),
  extensionRef: optional(
    describedObject('A reference to a controller-specific filter.', {
      group: group(),
      kind: kind(),
      name: objectName,
    }),
  ),
};

export const httpFilters = list(
  closedObject({
    type: oneOf(
      [
        'RequestHeaderModifier',
        'ResponseHeaderModifier',
        'RequestMirror',
        'RequestRedirect',
        'URLRewrite',
        'ExtensionRef',
        'CORS',
        'ExternalAuth',
      ],
      'The type of the filter. The field of the same name holds its configuration.',
    ),
    ...headerFilters,
    requestRedirect: optional(
      describedObject('Responds with an HTTP redirect.', {
        scheme: optional(
          oneOf(['http', 'https'], 'The scheme to redirect to. Defaults to the scheme of the request.'),
        ),
        hostname: optional(preciseHostname),
        path: pathModifier,
        port: optional(
          portNumber(
            "The port to redirect to. Defaults to the scheme's standard port if scheme is set, otherwise to the listener's port.",
          ),
        ),
        statusCode: withDefault(
          count('The status code of the redirect: 301, 302, 303, 307 or 308.', {
            minimum: 301,
            maximum: 308,
          }),
          302,
        ),
      }),
    ),
    urlRewrite: optional(
      describedObject('Rewrites the host and path of the request before it is forwarded.', {
        hostname: optional(preciseHostname),
        path: pathModifier,
      }),
    ),
    cors: optional(
      describedObject('Configures cross-origin resource sharing (CORS).', {
        allowOrigins: texts(
          'The origins allowed to make requests, such as https://*.example.com, or * for all.',
        ),
        allowCredentials: optional(
          flag('Whether cross-origin requests may include credentials such as cookies.'),
        ),
        allowMethods: texts('The allowed HTTP methods, or * for all.', 9),
        allowHeaders: texts('The allowed request headers, or * for all.'),
        exposeHeaders: texts('The response headers that browser scripts may read in cross-origin requests.'),
        maxAge: withDefault(
          count('The number of seconds that browsers may cache a preflight response.', { minimum: 1 }),
          5,
        ),
      }),
    ),
    externalAuth: optional(
      opaqueObject(
        'Configures external authorization of requests. Gantry stores this field for other Gateway controllers and does not use it.',
      ),
    ),
  }),
  'Filters that modify requests and responses.',
  { maxItems: 16 },
);
export type HttpFilter = Static<typeof httpFilters>[number];

export const grpcFilters = list(
  closedObject({
    type: oneOf(
      ['RequestHeaderModifier', 'ResponseHeaderModifier', 'RequestMirror', 'ExtensionRef'],
      'The type of the filter. The field of the same name holds its configuration.',
    ),
    ...headerFilters,
  }),
  'Filters that modify requests and responses.',
  { maxItems: 16 },
);

export const headerMatches = (description: string) =>
  optional(
    list(
      closedObject({
        type: withDefault(oneOf(['Exact', 'RegularExpression'], 'How to match the header value.'), 'Exact'),
        ...headerFields,
      }),
      description,
      { maxItems: 16, mapKeys: ['name'] },
    ),
  );

const once = [
  'RequestHeaderModifier',
  'ResponseHeaderModifier',
  'RequestRedirect',
  'URLRewrite',
  'CORS',
  'ExternalAuth',
];

/** Validates a list of filters. `field` is the path of the list. */
export function filterCauses(filters: readonly Partial<HttpFilter>[] = [], field: string): Cause[] {
  const types = filters.map(({ type }) => type);
  const repeated = once.find((type) => types.filter((each) => each === type).length > 1);
  return [
    ...causeIf(field, repeated && `${repeated} filter cannot be repeated`),
    ...causeIf(
      field,
      types.includes('RequestRedirect') &&
        types.includes('URLRewrite') &&
        'May specify either requestRedirect or urlRewrite, but not both',
    ),
    ...filters.flatMap((filter, index) => oneFilterCauses(filter, `${field}[${index}]`)),
  ];
}

function oneFilterCauses({ type, ...parts }: Partial<HttpFilter>, field: string): Cause[] {
  const own =
    type === 'CORS' || type === 'URLRewrite'
      ? type.replace(/^URL|^CORS/, (all) => all.toLowerCase())
      : `${type?.[0]?.toLowerCase()}${type?.slice(1)}`;
  const given = Object.entries(parts).flatMap(([name, value]) => (value === undefined ? [] : name));
  const { requestRedirect, urlRewrite, requestMirror } = parts;
  const status = requestRedirect?.statusCode ?? 302;
  return [
    ...(given.includes(own)
      ? []
      : [requiredValue(`${field}.${own}`, `must be specified for the filter type ${type}`)]),
    ...given
      .filter((name) => name !== own)
      .map((name) => ({ field: `${field}.${name}`, message: `must be nil if the filter type is ${type}` })),
    ...causeIf(
      `${field}.requestRedirect.statusCode`,
      ![301, 302, 303, 307, 308].includes(status) &&
        `Unsupported value: ${status}: supported values: 301, 302, 303, 307, 308`,
    ),
    ...causeIf(
      `${field}.requestMirror`,
      requestMirror?.percent !== undefined &&
        requestMirror.fraction !== undefined &&
        'Only one of percent or fraction may be specified',
    ),
    ...pathModifierCauses(requestRedirect?.path, `${field}.requestRedirect.path`),
    ...pathModifierCauses(urlRewrite?.path, `${field}.urlRewrite.path`),
  ];
}

function pathModifierCauses(modifier: PathModifier | undefined, field: string): Cause[] {
  if (!modifier) return [];
  const { type, replaceFullPath, replacePrefixMatch } = modifier;
  const isFull = type === 'ReplaceFullPath';
  const [own, other] = isFull ? [replaceFullPath, replacePrefixMatch] : [replacePrefixMatch, replaceFullPath];
  const name = isFull ? 'replaceFullPath' : 'replacePrefixMatch';
  return [
    ...(own === undefined
      ? [requiredValue(`${field}.${name}`, `must be specified when type is set to '${type}'`)]
      : []),
    ...causeIf(field, other !== undefined && `must specify only ${name} when type is '${type}'`),
  ];
}

/** Reports whether a redirect or rewrite filter replaces the matched path prefix. */
export const replacesPrefix = ({ requestRedirect, urlRewrite }: Partial<HttpFilter>): boolean =>
  [requestRedirect, urlRewrite].some((each) => each?.path?.type === 'ReplacePrefixMatch');
