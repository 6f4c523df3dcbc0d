/**
 * Endpoints (core/v1): where a service leads, in the form that came before EndpointSlices. Those of a service with a selector
 * are computed when somebody asks for them (api/server/computed/service-endpoints.ts); people write those of others, and
 * the endpoints controller makes slices of them.
 */

import { isIpAddress } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { kindShape } from '../protobuf/message-shape.ts';

export interface EndpointAddress {
  ip: string;
  hostname?: string;
  nodeName?: string;
  targetRef?: { kind?: string; namespace?: string; name?: string; uid?: string };
}

export interface EndpointSubset {
  /** Those that take connections. */
  addresses?: EndpointAddress[];
  /** Those that do not yet, or no more. */
  notReadyAddresses?: EndpointAddress[];
  ports?: { name?: string; port: number; protocol: 'TCP' | 'UDP' | 'SCTP'; appProtocol?: string }[];
}

export interface Endpoints extends KubeObject {
  subsets?: EndpointSubset[];
}

export const endpointsKind = defineKind<Endpoints>({
  ...names.Endpoints,
  description: 'Where a service leads.',
  schema: kindShape(names.Endpoints, 'Where a service leads.'),
  statusSubresource: false,
  columns: [
    nameColumn,
    {
      name: 'Endpoints',
      type: 'string',
      description: 'Addresses and ports that take connections.',
      cell: ({ subsets = [] }) => shownEndpoints(subsets),
    },
    ageColumn,
  ],
  strategy: {
    validate: ({ subsets = [] }) =>
      subsets.flatMap(({ addresses = [], notReadyAddresses = [] }, index) => [
        ...addressCauses(addresses, `subsets[${index}].addresses`),
        ...addressCauses(notReadyAddresses, `subsets[${index}].notReadyAddresses`),
      ]),
  },
});

function addressCauses(addresses: readonly EndpointAddress[], path: string): Cause[] {
  return addresses.flatMap(({ ip }, index) =>
    isIpAddress(ip, 4) || isIpAddress(ip, 6)
      ? []
      : [{ field: `${path}[${index}].ip`, message: 'must be a valid IP address' }],
  );
}

function shownEndpoints(subsets: readonly EndpointSubset[]): string {
  const all = subsets.flatMap(({ addresses = [], ports = [] }) =>
    ports.flatMap((each) => addresses.map(({ ip }) => `${ip}:${each.port}`)),
  );
  const more = all.length > 3 ? ` + ${all.length - 3} more...` : '';
  return all.slice(0, 3).join(',') + more || '<none>';
}
