/**
 * EndpointSlice (discovery.k8s.io/v1): a subset of a Service's endpoints that share the same ports. The
 * endpoints controller builds the slices from the tasks that the Service selects. For a Service without a
 * selector, users manage the slices.
 */

import Type, { type Static } from 'typebox';
import { type Family, familyOf } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { changedFields, type Rule, rules } from '../field-rules.ts';
import { exactlyOneOf, exactText } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import {
  choice,
  closedObject,
  count,
  describedObject,
  flag,
  list,
  objectReferenceShape,
  objectShape,
  oneOf,
  opaqueObject,
  optional,
  stringMap,
  text,
  withDefault,
} from '../shapes.ts';
import {
  dnsLabel,
  dnsSubdomain,
  domainWithParts,
  labelValue,
  maxItems,
  qualifiedName,
  unique,
  unlessEmpty,
} from '../value-rules.ts';
import { isInternalSlice, trafficShareHint } from './service-labels.ts';

const hintsShape = (what: string) =>
  optional(
    list(
      closedObject({ name: { ...text(`The name of the ${what}.`), default: '' } }),
      `The ${what}s whose clients should use the endpoint. Gantry stores this field and does not use it.`,
    ),
  );

const endpointShape = describedObject('A backend of the Service.', {
  addresses: Type.Array(Type.String(), {
    minItems: 1,
    maxItems: 100,
    description: 'The addresses of the endpoint. Only the first is used.',
  }),
  conditions: withDefault(
    closedObject({
      ready: optional(choice('Whether the endpoint accepts connections and is not terminating.')),
      serving: optional(choice('Whether the endpoint accepts connections, even if it is terminating.')),
      terminating: optional(flag('Whether the endpoint is terminating.')),
    }),
    {},
  ),
  hostname: optional(exactText('The DNS host name of the endpoint within a headless Service.')),
  nodeName: optional(exactText('The node that hosts the endpoint.')),
  zone: optional(exactText('The zone of the endpoint.')),
  targetRef: optional(objectReferenceShape),
  hints: optional(
    describedObject('Hints about which clients should use the endpoint.', {
      forZones: hintsShape('zone'),
      forNodes: hintsShape('node'),
      [trafficShareHint]: optional(
        Type.Unsafe<object>(opaqueObject("The share of the Service's traffic for a new version.")),
      ),
    }),
  ),
  deprecatedTopology: optional(stringMap('Ignored: the API server removes this field.')),
});

const endpointPortShape = describedObject('A port that every endpoint in the slice exposes.', {
  name: withDefault(text('The name of the Service port, or empty if the port is unnamed.'), ''),
  protocol: withDefault(exactlyOneOf(['TCP', 'UDP', 'SCTP'], 'Transport protocol.'), 'TCP'),
  port: optional(count('The port number on which the endpoints receive traffic.', { maximum: 65535 })),
  appProtocol: optional(exactText('The application protocol of the port, such as http.')),
});

const endpointSliceShape = objectShape(
  names.EndpointSlice,
  'An EndpointSlice lists a subset of the endpoints of a Service.',
  {
    addressType: oneOf(['IPv4', 'IPv6', 'FQDN'], 'The type of the addresses in the slice. Immutable.'),
    endpoints: withDefault(list(endpointShape, 'The endpoints in the slice.'), []),
    ports: withDefault(list(endpointPortShape, 'The ports exposed by every endpoint in the slice.'), []),
  },
);

export type EndpointSlice = Static<typeof endpointSliceShape>;
export type Endpoint = Static<typeof endpointShape>;
export type EndpointPort = Static<typeof endpointPortShape>;

export const endpointSliceKind = defineKind<EndpointSlice>({
  ...names.EndpointSlice,
  schema: endpointSliceShape,
  isInternal: isInternalSlice,
  columns: [
    nameColumn,
    textColumn(
      'AddressType',
      'The type of the addresses in the slice.',
      ({ addressType = '' }) => addressType,
    ),
    textColumn(
      'Ports',
      'The ports exposed by every endpoint in the slice.',
      ({ ports = [] }) => ports.map(({ port }) => port ?? '*').join(',') || '<unset>',
    ),
    textColumn('Endpoints', 'The addresses of the endpoints.', ({ endpoints = [] }) =>
      shownAddresses(endpoints),
    ),
    ageColumn,
  ],
  strategy: {
    applyDefaults: ({ endpoints }) => {
      for (const endpoint of endpoints) delete endpoint.deprecatedTopology;
    },
    // The labels say which Service the slice belongs to.
    metadataInGeneration: ({ labels = {} }) => labels,
    validate: validateSlice,
  },
});

function shownAddresses(endpoints: readonly Endpoint[]): string {
  const addresses = [...new Set(endpoints.flatMap((endpoint) => endpoint.addresses))];
  const more = addresses.length > 3 ? ` + ${addresses.length - 3} more...` : '';
  return addresses.slice(0, 3).join(',') + more || '<unset>';
}

const hintRules = (name: Rule): Rule<{ name: string }[]> => [maxItems(8), unique('name'), { '[]': { name } }];

const sliceCauses = (address: Rule) =>
  rules<EndpointSlice>({
    'endpoints[]': {
      'addresses[]': address,
      hostname: dnsLabel,
      nodeName: dnsSubdomain,
      hints: { forZones: hintRules(labelValue), forNodes: hintRules(dnsSubdomain) },
    },
    'ports[]': { name: unlessEmpty(dnsLabel), appProtocol: qualifiedName },
  });

const addressOf = (family: Family) => (address: string) =>
  familyOf(address) !== family && `must be an IPv${family} address`;

const causesByType = {
  IPv4: sliceCauses(addressOf(4)),
  IPv6: sliceCauses(addressOf(6)),
  FQDN: sliceCauses((name: string) => domainWithParts(2)(name.replace(/\.$/, ''))),
};

const portNameCauses = rules(unique('name'));

function validateSlice(slice: EndpointSlice, old?: EndpointSlice): Cause[] {
  return [
    ...changedFields(slice, old, ['addressType']),
    ...causesByType[slice.addressType](slice),
    // The slice of a job lists the ports of its containers, which need no names.
    ...(isInternalSlice(slice.metadata.labels) ? [] : portNameCauses(slice.ports, 'ports')),
  ];
}
