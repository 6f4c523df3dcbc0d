/**
 * EndpointSlice (discovery.k8s.io/v1): some of the endpoints of a service, all with the same ports. Kept by
 * the endpoints controller from ready tasks, or by anybody for a service without a selector.
 */
import Type, { type Static } from 'typebox';
import { isIpAddress } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import { dnsSubdomainError } from '../../meta/names.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  choice,
  closedObject,
  count,
  flag,
  kept,
  list,
  objectReferenceShape,
  objectShape,
  oneOf,
  optional,
  protocolField,
  text,
  withDefault,
} from '../shapes.ts';

const endpointShape = closedObject(
  {
    addresses: Type.Array(Type.String(), {
      minItems: 1,
      maxItems: 100,
      description: 'Where it is reached; the first counts.',
    }),
    conditions: withDefault(
      closedObject({
        ready: optional(choice('It takes connections and will go on to.')),
        serving: optional(choice('It takes connections, though it may be about to end.')),
        terminating: optional(flag('It is about to end.')),
      }),
      {},
    ),
    hostname: optional(text('Its name within a headless service.')),
    nodeName: optional(text('The node it is on.')),
    zone: optional(Type.String()),
    targetRef: optional(objectReferenceShape),
    hints: optional(kept('Who is to use it.')),
    deprecatedTopology: optional(kept('Where it is, in old clients.')),
  },
  { description: 'One endpoint.' },
);

const endpointPortShape = closedObject(
  {
    name: withDefault(text('Name of the port of the service; empty when it has none.'), ''),
    protocol: protocolField,
    port: optional(count('Port of the endpoints.', { maximum: 65535 })),
    appProtocol: optional(Type.String()),
  },
  { description: 'A port of all endpoints of the slice.' },
);

const endpointSliceShape = objectShape(
  names.EndpointSlice,
  {
    addressType: oneOf(['IPv4', 'IPv6', 'FQDN'], 'What the addresses are. Cannot be changed.'),
    endpoints: withDefault(list(endpointShape, 'The endpoints.'), []),
    ports: withDefault(list(endpointPortShape, 'Their ports.', { maxItems: 100 }), []),
  },
  'Some of the endpoints of a service.',
);

export type EndpointSlice = Static<typeof endpointSliceShape>;
export type Endpoint = Static<typeof endpointShape>;
export type EndpointPort = Static<typeof endpointPortShape>;

export const endpointSliceKind = defineKind<EndpointSlice>({
  ...names.EndpointSlice,
  description: 'Some of the endpoints of a service.',
  schema: endpointSliceShape,
  statusSubresource: false,
  columns: [
    nameColumn,
    {
      name: 'AddressType',
      type: 'string',
      description: 'What the addresses are.',
      cell: ({ addressType = '' }) => addressType,
    },
    {
      name: 'Ports',
      type: 'string',
      description: 'Ports of all its endpoints.',
      cell: ({ ports = [] }) => ports.map(({ port }) => port ?? '*').join(',') || '<unset>',
    },
    {
      name: 'Endpoints',
      type: 'string',
      description: 'The addresses.',
      cell: ({ endpoints = [] }) => shownAddresses(endpoints),
    },
    ageColumn,
  ],
  strategy: { validate: validateSlice },
});

function shownAddresses(endpoints: readonly Endpoint[]): string {
  const addresses = [...new Set(endpoints.flatMap((endpoint) => endpoint.addresses))];
  const more = addresses.length > 3 ? ` + ${addresses.length - 3} more...` : '';
  return addresses.slice(0, 3).join(',') + more || '<unset>';
}

function validateSlice({ addressType, endpoints }: EndpointSlice, old?: EndpointSlice): Cause[] {
  const causes: Cause[] = [];
  if (old && old.addressType !== addressType)
    causes.push({ field: 'addressType', message: 'field is immutable', reason: 'FieldValueForbidden' });
  const family = ({ IPv4: 4, IPv6: 6, FQDN: undefined } as const)[addressType];
  for (const [index, { addresses }] of endpoints.entries()) {
    for (const [at, address] of addresses.entries()) {
      const field = `endpoints[${index}].addresses[${at}]`;
      const problem = family === undefined ? dnsSubdomainError(address) : undefined;
      if (problem !== undefined) causes.push({ field, message: problem });
      else if (family !== undefined && !isIpAddress(address, family))
        causes.push({
          field,
          message: `Invalid value: ${JSON.stringify(address)}: must be an ${addressType} address`,
        });
    }
  }
  return causes;
}
