/** What fields of the Gateway API's kinds have in common: names of hosts, references to other objects, and what became of them. */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import {
  closedObject,
  conditionsShape,
  count,
  kept,
  labelSelectorShape,
  list,
  oneOf,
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
});
export const hostname = text('Name of a host; *.example.com stands for all names that end so.', {
  minLength: 1,
  maxLength: 253,
  pattern: `^(\\*\\.)?${subdomain}$`,
});
export const hostnames = list(
  hostname,
  'Which hosts it is for, of those of the listener. Absent: for all of them.',
  {
    maxItems: 1024,
  },
);
export const sectionName = (description: string) =>
  text(description, { minLength: 1, maxLength: 253, pattern: `^${subdomain}$` });
export const portNumber = (description: string) => count(description, { minimum: 1, maximum: 65535 });

export const group = (description = 'API group of the object; "" is the core group.') =>
  text(description, { maxLength: 253, pattern: `^$|^${subdomain}$` });
export const kind = (description = 'Kind of the object.') =>
  text(description, { minLength: 1, maxLength: 63, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$' });
export const objectName = text('Name of the object.', { minLength: 1, maxLength: 253 });
export const namespace = text('Its namespace. Default: that of the object which names it.', {
  minLength: 1,
  maxLength: 63,
  pattern: `^${label}$`,
});
export const domainPath = (description: string) =>
  text(description, {
    minLength: 1,
    maxLength: 253,
    pattern: `^${subdomain}/[A-Za-z0-9/._~%!$&'()*+,;=:-]+$`,
  });

export const duration = (description: string) =>
  text(description, { pattern: '^([0-9]{1,5}(h|m|s|ms)){1,4}$' });

export const secretReference = closedObject(
  {
    group: withDefault(group(), ''),
    kind: withDefault(kind(), 'Secret'),
    name: objectName,
    namespace: optional(namespace),
  },
  {
    description: 'An object with a certificate. In another namespace, a ReferenceGrant there must allow it.',
  },
);

const parentFields = {
  group: withDefault(group(), gatewayGroup),
  kind: withDefault(kind(), 'Gateway'),
  namespace: optional(namespace),
  name: objectName,
  sectionName: optional(sectionName('Name of one listener. Absent: all that take the route.')),
  port: optional(portNumber('Only listeners on this port.')),
};
const parentReference = closedObject(parentFields, { description: 'A Gateway that is to serve the route.' });
export type ParentReference = Static<typeof parentReference>;

export const commonRouteFields = {
  parentRefs: optional(list(parentReference, 'The Gateways that are to serve it.', { maxItems: 32 })),
  useDefaultGateways: optional(oneOf(['All', 'None'], 'Kept for controllers that know default Gateways.')),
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
    count('Its share of the requests, beside the weights of the others; 0: none.', { maximum: 1_000_000 }),
    1,
  ),
};
const backendReference = closedObject(backendFields, {
  description: 'A Service. In another namespace, a ReferenceGrant there must allow it.',
});
export type BackendReference = Static<typeof backendReference>;

/** Rules of routes for whole connections. */
export const connectionRules = list(
  closedObject({
    name: optional(sectionName('Name of the rule.')),
    backendRefs: list(backendReference, 'Who gets the connections.', { minItems: 1, maxItems: 16 }),
  }),
  'What is done with connections.',
  { minItems: 1, maxItems: 16 },
);

export const sessionPersistence = optional(kept('Kept for controllers that know it; not supported here.'));

export const gatewayConditions = (description: string) =>
  ({ ...conditionsShape, maxItems: 8, description }) as typeof conditionsShape;

const parentStatus = closedObject({
  parentRef: closedObject(parentFields, { description: 'Of which of parentRefs it speaks.' }),
  controllerName: domainPath('Who says so.'),
  conditions: optional(
    gatewayConditions(
      'Accepted: whether it is served there. ResolvedRefs: whether all that it names is there.',
    ),
  ),
});
export type ParentStatus = Static<typeof parentStatus>;

export const routeStatus = withDefault(
  closedObject(
    {
      parents: withDefault(list(parentStatus, 'One for each Gateway and controller.', { maxItems: 32 }), []),
    },
    { description: 'What became of it. Written by the controllers of its Gateways.' },
  ),
  { parents: [] },
);

export const fromNamespaces = <const W extends readonly string[]>(words: W, usual: W[number]) =>
  withDefault(
    closedObject(
      {
        from: withDefault(
          oneOf(words, 'Same: that of the Gateway. Selector: those whose labels fit.'),
          usual,
        ),
        selector: optional(labelSelectorShape),
      },
      { description: 'In which namespaces they may be.' },
    ),
    { from: usual },
  );

/** Of a kind that has waited for nobody yet, as its published definition has it. */
export const waiting = (...types: string[]) => ({
  conditions: types.map((type) => ({
    type,
    status: 'Unknown',
    reason: 'Pending',
    message: 'Waiting for controller',
    lastTransitionTime: '1970-01-01T00:00:00Z',
  })),
});

/** Each of several references to one parent names another part of it. */
export function parentCauses(parents: readonly ParentReference[] = []): Cause[] {
  const keyOf = ({ group: of, kind: what, namespace: space = '', name }: ParentReference): string =>
    [of, what, space, name].join('/');
  const partOf = ({ sectionName: section = '', port = 0 }: ParentReference): string => `${section}:${port}`;
  return parents
    .flatMap((parent, index) => {
      const others = parents.filter((other, at) => at !== index && keyOf(other) === keyOf(parent));
      if (others.length === 0) return [];
      const field = 'spec.parentRefs';
      if (partOf(parent) === ':0')
        return [
          {
            field,
            message:
              'sectionName or port must be specified when parentRefs includes 2 or more references to the same parent',
          },
        ];
      return others.some((other) => partOf(other) === partOf(parent))
        ? [
            {
              field,
              message:
                'sectionName or port must be unique when parentRefs includes 2 or more references to the same parent',
            },
          ]
        : [];
    })
    .slice(0, 1);
}

/** Names of rules are unique where they have one. */
export function ruleNameCauses(rules: readonly { name?: string | undefined }[]): Cause[] {
  const given = rules.flatMap(({ name }) => name ?? []);
  return new Set(given).size === given.length
    ? []
    : [{ field: 'spec.rules', message: 'Rule name must be unique within the route' }];
}
