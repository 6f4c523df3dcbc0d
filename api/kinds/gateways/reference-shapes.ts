/** Schemas shared by the Gateway API kinds: host names, object references and route status. */

import type { Static, TSchema } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import {
  closedObject,
  conditionsShape,
  count,
  describedObject,
  labelSelectorShape,
  list,
  oneOf,
  opaqueObject,
  optional,
  text,
  withDefault,
} from '../shapes.ts';

export const gatewayGroup = 'gateway.networking.k8s.io';

const label = '[a-z0-9]([-a-z0-9]*[a-z0-9])?';
const subdomain = `${label}(\\.${label})*`;

export const preciseHostname = text('Name of a host.', {
  minLength: 1,
  maxLength: 253,
  pattern: `^${subdomain}$`,
  expected: 'a lower-case hostname such as www.example.com',
});
export const hostname = text('A host name. A wildcard such as *.example.com matches all subdomains.', {
  minLength: 1,
  maxLength: 253,
  pattern: `^(\\*\\.)?${subdomain}$`,
  expected: 'a lower-case hostname such as www.example.com or *.example.com',
});
export const hostnames = list(
  hostname,
  "The host names to match, among those that the listener accepts. If unset, all of the listener's hosts match.",
  {
    maxItems: 1024,
  },
);
export const sectionName = (description: string) =>
  text(description, {
    minLength: 1,
    maxLength: 253,
    pattern: `^${subdomain}$`,
    expected: 'a name of lower-case letters, digits, hyphens and dots',
  });
export const portNumber = (description: string) => count(description, { minimum: 1, maximum: 65535 });

export const group = (description = 'API group of the object; "" is the core group.') =>
  text(description, {
    maxLength: 253,
    pattern: `^$|^${subdomain}$`,
    expected: 'empty, or an API group without a version, such as gateway.networking.k8s.io',
  });
export const kind = (description = 'Kind of the object.') =>
  text(description, {
    minLength: 1,
    maxLength: 63,
    pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$',
    expected: 'a kind such as Service',
  });
export const objectName = text('The name of the referenced object.', { minLength: 1, maxLength: 253 });
export const namespace = text(
  'The namespace of the referenced object. Defaults to the namespace of the referencing object.',
  {
    minLength: 1,
    maxLength: 63,
    pattern: `^${label}$`,
    expected: 'a name of lower-case letters, digits and hyphens',
  },
);
export const domainPath = (description: string) =>
  text(description, {
    minLength: 1,
    maxLength: 253,
    pattern: `^${subdomain}/[A-Za-z0-9/._~%!$&'()*+,;=:-]+$`,
    expected: 'a domain and a path, such as example.com/gateway',
  });

export const duration = (description: string) =>
  text(description, {
    pattern: '^([0-9]{1,5}(h|m|s|ms)){1,4}$',
    expected: 'a duration in whole h, m, s or ms, such as 30s or 1h30m',
  });

export const secretReference = describedObject(
  'A reference to a certificate. One in another namespace requires a ReferenceGrant in that namespace.',
  {
    group: withDefault(group(), ''),
    kind: withDefault(kind(), 'Secret'),
    name: objectName,
    namespace: optional(namespace),
  },
);

const parentFields = {
  group: withDefault(group(), gatewayGroup),
  kind: withDefault(kind(), 'Gateway'),
  namespace: optional(namespace),
  name: objectName,
  sectionName: optional(
    sectionName('The listener to attach to. If unset, the route attaches to all listeners that allow it.'),
  ),
  port: optional(portNumber('Restricts the route to listeners on this port.')),
};
const parentReference = describedObject('A Gateway that the route attaches to.', parentFields);
export type ParentReference = Static<typeof parentReference>;

export const commonRouteFields = {
  parentRefs: optional(list(parentReference, 'The Gateways that the route attaches to.', { maxItems: 32 })),
  useDefaultGateways: optional(
    oneOf(
      ['All', 'None'],
      'Whether the route also attaches to default Gateways, which are Gateways that set spec.defaultScope. Gantry stores this field for other Gateway controllers and does not use it.',
    ),
  ),
};

export const backendObjectFields = {
  group: withDefault(group(), ''),
  kind: withDefault(kind(), 'Service'),
  name: objectName,
  namespace: optional(namespace),
  port: optional(portNumber('Port of the Service.')),
};
export const backendFields = {
  ...backendObjectFields,
  weight: withDefault(
    count('The share of traffic for this backend, relative to the other weights. 0 sends no traffic.', {
      maximum: 1_000_000,
    }),
    1,
  ),
};
const backendReference = describedObject(
  'A backend Service. A Service in another namespace requires a ReferenceGrant in that namespace.',
  backendFields,
);
export type BackendReference = Static<typeof backendReference>;

/** The schema of the rules of TCPRoute and TLSRoute. */
export const connectionRules = list(
  closedObject({
    name: optional(sectionName('Name of the rule.')),
    backendRefs: list(backendReference, 'The backends that connections are sent to.', {
      minItems: 1,
      maxItems: 16,
    }),
  }),
  'The routing rules.',
  { minItems: 1, maxItems: 16 },
);

export const sessionPersistence = optional(
  opaqueObject(
    'Session persistence (sticky sessions). Not supported by Gantry; stored for other controllers.',
  ),
);

export const gatewayConditions = (description: string) =>
  ({ ...conditionsShape, maxItems: 8, description }) as typeof conditionsShape;

const parentStatus = closedObject({
  parentRef: describedObject('The entry of spec.parentRefs that this status describes.', parentFields),
  controllerName: domainPath('The controller that wrote this status.'),
  conditions: optional(
    gatewayConditions(
      "The conditions of the route. Accepted reports whether the Gateway serves the route. ResolvedRefs reports whether all of the route's references are valid.",
    ),
  ),
});
export type ParentStatus = Static<typeof parentStatus>;

export const routeStatus = withDefault(
  describedObject('The observed state of the route. Set by the controllers of its Gateways.', {
    parents: withDefault(
      list(parentStatus, 'The status of the route for each Gateway and controller.', { maxItems: 32 }),
      [],
    ),
  }),
  { parents: [] },
);

export const fromNamespaces = <const W extends readonly string[]>(words: W, usual: W[number]) =>
  withDefault(
    describedObject('The namespaces from which routes may attach.', {
      from: withDefault(
        oneOf(
          words,
          "Which routes may attach. Same: routes in the Gateway's namespace. Selector: routes in namespaces that match the selector. All: routes in any namespace.",
        ),
        usual,
      ),
      selector: optional(labelSelectorShape),
    }),
    { from: usual },
  );

/**
 * Returns the initial Pending conditions that the upstream CRDs set before a controller has reconciled the
 * object.
 */
export const pendingConditions = (...types: string[]) => ({
  conditions: types.map((type) => ({
    type,
    status: 'Unknown',
    reason: 'Pending',
    message: 'Waiting for controller',
    lastTransitionTime: '1970-01-01T00:00:00Z',
  })),
});

/** Checks that multiple references to the same parent each specify a different sectionName or port. */
export function parentCauses(parents: readonly ParentReference[] = []): Cause[] {
  const keyOf = ({ group: of, kind: what, namespace: space = '', name }: ParentReference): string =>
    [of, what, space, name].join('/');
  const partOf = ({ sectionName: section = '', port = 0 }: ParentReference): string => `${section}:${port}`;
  for (const same of Map.groupBy(parents, keyOf).values()) {
    const parts = new Set(same.map(partOf));
    if (same.length === 1 || (parts.size === same.length && !parts.has(':0'))) continue;
    const message = `sectionName or port must be ${parts.has(':0') ? 'specified' : 'unique'} when parentRefs includes 2 or more references to the same parent`;
    return [{ field: 'spec.parentRefs', message }];
  }
  return [];
}

/** Checks that rule names, where set, are unique. */
export function ruleNameCauses(rules: readonly { name?: string | undefined }[]): Cause[] {
  const given = rules.flatMap(({ name }) => name ?? []);
  return new Set(given).size === given.length
    ? []
    : [{ field: 'spec.rules', message: 'Rule name must be unique within the route' }];
}

/** Returns the schema of a rule's backends, each of which can have its own filters. */
export function backendsWith<S extends TSchema>(filters: S, traffic: 'requests' | 'calls') {
  const description = `Filters applied only to ${traffic} sent to this backend.`;
  const backend = describedObject(
    'A backend Service. A Service in another namespace requires a ReferenceGrant in that namespace.',
    { ...backendFields, filters: optional<S>({ ...filters, description }) },
  );
  return optional(list(backend, `The backends that matching ${traffic} are sent to.`, { maxItems: 16 }));
}
