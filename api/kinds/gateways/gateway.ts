/** Gateway (gateway.networking.k8s.io/v1): an address and a set of listeners that routes attach to. */
import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { backendsCell, certificateCell } from '../services/ingress-columns.ts';
import {
  closedObject,
  count,
  describedObject,
  list,
  objectShape,
  oneOf,
  opaqueObject,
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
  pendingConditions,
  portNumber,
  secretReference,
  sectionName,
} from './reference-shapes.ts';

const routeKinds = (description: string) =>
  list(closedObject({ group: withDefault(group(), gatewayGroup), kind: kind() }), description, {
    maxItems: 8,
  });

const listenerShape = describedObject(
  'A port, protocol and optional host name on which the Gateway accepts traffic.',
  {
    name: sectionName('The name of the listener, which routes refer to as sectionName.'),
    hostname: optional({ ...hostname, description: 'The host name to match. If unset, all hosts match.' }),
    port: portNumber('The port to listen on.'),
    protocol: text('The protocol of the listener: HTTP, HTTPS, TLS or TCP.', {
      minLength: 1,
      maxLength: 255,
      pattern: '^([a-zA-Z0-9]([-a-zA-Z0-9]*[a-zA-Z0-9])?|[a-z0-9]([-a-z0-9.]*[a-z0-9])?/[A-Za-z0-9]+)$',
      expected: 'a protocol such as HTTP or HTTPS',
    }),
    tls: optional(
      describedObject('The TLS configuration, for the HTTPS and TLS protocols.', {
        mode: withDefault(
          oneOf(
            ['Terminate', 'Passthrough'],
            'With Terminate, the Gateway terminates TLS. With Passthrough, the backend does.',
          ),
          'Terminate',
        ),
        certificateRefs: optional(
          list(
            secretReference,
            'References to the Secrets, of type kubernetes.io/tls, that hold the TLS certificates and keys for this listener.',
            { maxItems: 64 },
          ),
        ),
        options: optional(stringMap('Controller-specific TLS options.')),
      }),
    ),
    allowedRoutes: withDefault(
      describedObject('The routes that may attach to this listener.', {
        namespaces: fromNamespaces(['All', 'Selector', 'Same'], 'Same'),
        kinds: optional(
          routeKinds('The route kinds that may attach. Defaults to all kinds that support the protocol.'),
        ),
      }),
      { namespaces: { from: 'Same' } },
    ),
  },
);

const addressType = withDefault(
  text('IPAddress or Hostname.', { minLength: 1, maxLength: 253 }),
  'IPAddress',
);

const specShape = describedObject('The class, listeners and addresses of the Gateway.', {
  gatewayClassName: {
    ...objectName,
    description: 'The name of the GatewayClass. The class gantry exists in every cluster.',
  },
  listeners: list(listenerShape, 'The ports and protocols on which the Gateway accepts traffic.', {
    minItems: 1,
    maxItems: 64,
    mapKeys: ['name'],
  }),
  addresses: optional(
    list(
      closedObject({
        type: addressType,
        value: optional(text('The requested address. If unset, one is assigned.', { maxLength: 253 })),
      }),
      'The addresses requested for the Gateway. By default a free address is assigned.',
      { maxItems: 16 },
    ),
  ),
  infrastructure: optional(
    describedObject('Settings for the resources created for the Gateway.', {
      labels: optional(stringMap('Labels for the resources created for the Gateway.')),
      annotations: optional(stringMap('Annotations for the resources created for the Gateway.')),
      parametersRef: optional(
        describedObject('A reference to an object with controller-specific configuration.', {
          group: group(),
          kind: kind(),
          name: objectName,
        }),
      ),
    }),
  ),
  allowedListeners: optional(
    opaqueObject(
      'The ListenerSets that may attach to the Gateway. Gantry stores this field for other Gateway controllers and does not use it.',
    ),
  ),
  tls: optional(
    opaqueObject(
      'Client certificate settings for frontend and backend connections. Gantry stores this field for other Gateway controllers and does not use it.',
    ),
  ),
  defaultScope: optional(
    oneOf(
      ['All', 'None'],
      'Which routes may attach to this Gateway by setting useDefaultGateways, without naming it in parentRefs. Gantry stores this field for other Gateway controllers and does not use it.',
    ),
  ),
});

const listenerStatusShape = closedObject({
  name: sectionName('Name of the listener.'),
  supportedKinds: withDefault(routeKinds('The route kinds that the listener supports.'), []),
  attachedRoutes: count('The number of routes attached to the listener.'),
  conditions: gatewayConditions(
    'The conditions of the listener: Accepted, Programmed, ResolvedRefs and Conflicted.',
  ),
});

const statusShape = describedObject('The observed state of the Gateway. Set by its controller.', {
  addresses: optional(
    list(
      closedObject({ type: addressType, value: text('The address.', { minLength: 1, maxLength: 253 }) }),
      'The addresses assigned to the Gateway.',
      {
        maxItems: 16,
      },
    ),
  ),
  conditions: withDefault(
    gatewayConditions(
      'The conditions of the Gateway. Accepted reports whether the configuration is valid. Programmed reports whether it is being served.',
    ),
    pendingConditions('Accepted', 'Programmed').conditions,
  ),
  listeners: optional(
    list(listenerStatusShape, 'The status of each listener.', { maxItems: 64, mapKeys: ['name'] }),
  ),
  attachedListenerSets: optional(
    count(
      'The number of ListenerSets attached to the Gateway. Gantry stores this field for other Gateway controllers and does not use it.',
    ),
  ),
});

const description = 'A Gateway is an address and a set of listeners that routes attach to.';

const gatewayShape = objectShape(names.Gateway, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type Gateway = Static<typeof gatewayShape>;
export type Listener = Static<typeof listenerShape>;

export const gatewayKind = defineKind<Gateway>({
  ...names.Gateway,
  schema: gatewayShape,
  storageVersion: names.Gateway.version,
  earlierVersions: ['v1beta1'],
  columns: [
    nameColumn,
    textColumn('Class', 'The GatewayClass of the Gateway.', ({ spec }) => spec.gatewayClassName),
    textColumn('Address', 'The addresses assigned to the Gateway.', ({ status }) =>
      (status.addresses ?? []).map(({ value }) => value).join(','),
    ),
    textColumn(
      'Programmed',
      'Whether the Gateway is serving its configuration.',
      ({ status }) => conditionOf(status.conditions, 'Programmed')?.status ?? '',
    ),
    textColumn('Certificate', 'The earliest expiry of the TLS certificates.', certificateCell),
    textColumn('Backends', 'The number of backend Services that have a ready task.', backendsCell),
    ageColumn,
  ],
  strategy: { hasStateAnnotations: true, validate: ({ spec }) => listenersCauses(spec.listeners) },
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
