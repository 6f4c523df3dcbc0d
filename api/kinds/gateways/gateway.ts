/** Gateway (gateway.networking.k8s.io/v1): an address with ports, on which routes are served. */
import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { backendsCell, certificateCell } from '../services/way-in-columns.ts';
import {
  closedObject,
  count,
  kept,
  list,
  objectShape,
  oneOf,
  optional,
  stringMap,
  text,
  withDefault,
} from '../shapes.ts';
import {
  fromNamespaces,
  gatewayConditions,
  gatewayGroup,
  group,
  hostname,
  kind,
  objectName,
  portNumber,
  secretReference,
  sectionName,
  waiting,
} from './reference-shapes.ts';

const routeKinds = (description: string) =>
  list(closedObject({ group: withDefault(group(), gatewayGroup), kind: kind() }), description, {
    maxItems: 8,
  });

const listenerShape = closedObject(
  {
    name: sectionName('Its name, by which routes name it.'),
    hostname: optional({ ...hostname, description: 'Only requests for this host. Absent: for all.' }),
    port: portNumber('Its port.'),
    protocol: text('What clients speak: HTTP, HTTPS, TLS or TCP.', {
      minLength: 1,
      maxLength: 255,
      pattern: '^([a-zA-Z0-9]([-a-zA-Z0-9]*[a-zA-Z0-9])?|[a-z0-9]([-a-z0-9.]*[a-z0-9])?/[A-Za-z0-9]+)$',
    }),
    tls: optional(
      closedObject(
        {
          mode: withDefault(
            oneOf(
              ['Terminate', 'Passthrough'],
              'Terminate: the Gateway has the certificate. Passthrough: whoever gets the connection has.',
            ),
            'Terminate',
          ),
          certificateRefs: optional(
            list(secretReference, 'Secrets of type kubernetes.io/tls.', { maxItems: 64 }),
          ),
          options: optional(stringMap('Settings for the controller.')),
        },
        { description: 'For the protocols HTTPS and TLS.' },
      ),
    ),
    allowedRoutes: withDefault(
      closedObject(
        {
          namespaces: fromNamespaces(['All', 'Selector', 'Same'], 'Same'),
          kinds: optional(routeKinds('Their kinds. Default: all that go with the protocol.')),
        },
        { description: 'Which routes may name it.' },
      ),
      { namespaces: { from: 'Same' } },
    ),
  },
  { description: 'A port, and for which host.' },
);

const addressType = withDefault(
  text('IPAddress or Hostname.', { minLength: 1, maxLength: 253 }),
  'IPAddress',
);

const specShape = closedObject(
  {
    gatewayClassName: {
      ...objectName,
      description: 'Its GatewayClass: gantry is the one that every cluster has.',
    },
    listeners: list(listenerShape, 'Its ports.', { minItems: 1, maxItems: 64, mapKeys: ['name'] }),
    addresses: optional(
      list(
        closedObject({
          type: addressType,
          value: optional(text('The address. Absent: any.', { maxLength: 253 })),
        }),
        'The address it is to have. Default: any that is free.',
        { maxItems: 16 },
      ),
    ),
    infrastructure: optional(
      closedObject(
        {
          labels: optional(stringMap('Of what is made for it.')),
          annotations: optional(stringMap('The same.')),
          parametersRef: optional(
            closedObject(
              { group: group(), kind: kind(), name: objectName },
              { description: 'An object with settings for the controller.' },
            ),
          ),
        },
        { description: 'About what is made for it.' },
      ),
    ),
    allowedListeners: optional(kept('Kept for controllers that know ListenerSets.')),
    tls: optional(kept('Kept for controllers that ask clients, or are asked by backends, for certificates.')),
    defaultScope: optional(oneOf(['All', 'None'], 'Kept for controllers that know default Gateways.')),
  },
  { description: 'Its ports, and who serves them.' },
);

const listenerStatusShape = closedObject({
  name: sectionName('Name of the listener.'),
  supportedKinds: withDefault(routeKinds('Kinds of routes that it serves.'), []),
  attachedRoutes: count('How many routes it serves.'),
  conditions: gatewayConditions('Accepted, Programmed, ResolvedRefs and Conflicted.'),
});

const statusShape = closedObject(
  {
    addresses: optional(
      list(
        closedObject({ type: addressType, value: text('The address.', { minLength: 1, maxLength: 253 }) }),
        'Where it is.',
        {
          maxItems: 16,
        },
      ),
    ),
    conditions: withDefault(
      gatewayConditions('Accepted: whether it is right. Programmed: whether it is served.'),
      waiting('Accepted', 'Programmed').conditions,
    ),
    listeners: optional(
      list(listenerStatusShape, 'How each listener is doing.', { maxItems: 64, mapKeys: ['name'] }),
    ),
    attachedListenerSets: optional(count('Kept for controllers that know ListenerSets.')),
  },
  { description: 'What became of it. Written by its controller.' },
);

const description = 'An address with ports, on which routes are served.';

const gatewayShape = objectShape(
  names.Gateway,
  { spec: specShape, status: withDefault(statusShape, {}) },
  description,
);

export type Gateway = Static<typeof gatewayShape>;
export type Listener = Static<typeof listenerShape>;
export type ListenerStatus = Static<typeof listenerStatusShape>;

export const gatewayKind = defineKind<Gateway>({
  ...names.Gateway,
  description,
  schema: gatewayShape,
  statusSubresource: true,
  storageVersion: names.Gateway.version,
  earlierVersions: ['v1beta1'],
  columns: [
    nameColumn,
    {
      name: 'Class',
      type: 'string',
      description: 'Who serves it.',
      cell: ({ spec }) => spec.gatewayClassName,
    },
    {
      name: 'Address',
      type: 'string',
      description: 'Where it is.',
      cell: ({ status }) => (status.addresses ?? []).map(({ value }) => value).join(','),
    },
    {
      name: 'Programmed',
      type: 'string',
      description: 'Whether it is served.',
      cell: ({ status }) => conditionOf(status.conditions, 'Programmed')?.status ?? '',
    },
    { name: 'Certificate', type: 'string', description: 'When the first ends.', cell: certificateCell },
    {
      name: 'Backends',
      type: 'string',
      description: 'How many services of its routes have a ready task.',
      cell: backendsCell,
    },
    ageColumn,
  ],
  strategy: { validate: ({ spec }) => listenersCauses(spec.listeners) },
});

function listenersCauses(listeners: readonly Listener[]): Cause[] {
  const seen = new Set<string>();
  return listeners.flatMap((listener, index) => {
    const { port, protocol, hostname: host, tls } = listener;
    const field = `spec.listeners[${index}]`;
    const place = [port, protocol, host].join(' ');
    const isDuplicate = seen.has(place);
    seen.add(place);
    const isPlain = /^(HTTP|TCP|UDP)$/i.test(protocol);
    const lacksCertificate =
      tls?.mode === 'Terminate' &&
      !tls.certificateRefs?.length &&
      Object.keys(tls.options ?? {}).length === 0;
    return [
      ...causeIf(
        `${field}.tls`,
        isPlain && tls && "tls must not be specified for protocols ['HTTP', 'TCP', 'UDP']",
      ),
      ...causeIf(
        `${field}.tls.mode`,
        /^HTTPS$/i.test(protocol) &&
          tls?.mode === 'Passthrough' &&
          'tls mode must be Terminate for protocol HTTPS',
      ),
      ...causeIf(`${field}.tls`, /^TLS$/i.test(protocol) && !tls && 'tls mode must be set for protocol TLS'),
      ...causeIf(
        `${field}.tls`,
        lacksCertificate && 'certificateRefs or options must be specified when mode is Terminate',
      ),
      ...causeIf(
        `${field}.hostname`,
        /^(TCP|UDP)$/i.test(protocol) &&
          host !== undefined &&
          "hostname must not be specified for protocols ['TCP', 'UDP']",
      ),
      ...causeIf(
        field,
        isDuplicate && 'Combination of port, protocol and hostname must be unique for each listener',
      ),
    ];
  });
}
