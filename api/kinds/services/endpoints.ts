/**
 * Endpoints (core/v1): the backends of a Service, in the format that predates EndpointSlices. For a Service
 * with a selector they are computed on request (api/server/computed/service-endpoints.ts). For other Services
 * users write them, and the endpoints controller mirrors them to EndpointSlices.
 */

import { isIpAddress } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { kindShape } from '../protobuf/message-schema.ts';

export interface EndpointAddress {
  ip: string;
  hostname?: string;
  nodeName?: string;
  targetRef?: { kind?: string; namespace?: string; name?: string; uid?: string };
}

export interface EndpointSubset {
  /** The addresses that are ready to accept connections. */
  addresses?: EndpointAddress[];
  /** The addresses that are not ready. */
  notReadyAddresses?: EndpointAddress[];
  ports?: { name?: string; port: number; protocol: 'TCP' | 'UDP' | 'SCTP'; appProtocol?: string }[];
}

export type Endpoints = KubeObject & {
  subsets?: EndpointSubset[];
};

export const endpointsKind = defineKind<Endpoints>({
  ...names.Endpoints,
  description: 'Endpoints lists the backend addresses and ports of a Service.',
  schema: kindShape(names.Endpoints, 'Endpoints lists the backend addresses and ports of a Service.'),
  statusSubresource: false,
  columns: [
    nameColumn,
    textColumn(
      'Endpoints',
      'The addresses and ports that are ready to accept connections.',
      ({ subsets = [] }) => shownEndpoints(subsets),
    ),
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
