/**
 * Endpoints (core/v1): the backends of a Service, in the format that predates EndpointSlices. For a Service
 * with a selector they are computed on request (api/server/computed/service-endpoints.ts). For other Services
 * users write them, and the endpoints controller mirrors them to EndpointSlices.
 */

import type { KubeObject } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { type Rule, rules } from '../field-rules.ts';
import { names } from '../names.ts';
import type { MessageFields } from '../protobuf/message-fields.ts';
import { kindShape } from '../protobuf/message-schema.ts';
import { dnsLabel, dnsSubdomain, ipAddress, portNumber, qualifiedName } from '../value-rules.ts';
import { namedPorts } from './service-rules.ts';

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

const addressRules: Rule<MessageFields<'EndpointAddress'>> = {
  'ip!': ipAddress,
  hostname: dnsLabel,
  nodeName: dnsSubdomain,
};

const endpointsCauses = rules<MessageFields<'Endpoints'>>({
  'subsets[]': [
    ({ addresses, notReadyAddresses }: EndpointSubset) =>
      !addresses?.length &&
      !notReadyAddresses?.length &&
      'Required value: must specify addresses or notReadyAddresses',
    {
      'addresses[]': addressRules,
      'notReadyAddresses[]': addressRules,
      ports: namedPorts,
      'ports[]': { name: dnsLabel, port: portNumber, appProtocol: qualifiedName },
    },
  ],
});

export const endpointsKind = defineKind<Endpoints>({
  ...names.Endpoints,
  schema: kindShape(names.Endpoints, 'Endpoints lists the backend addresses and ports of a Service.'),
  columns: [
    nameColumn,
    textColumn(
      'Endpoints',
      'The addresses and ports that are ready to accept connections.',
      ({ subsets = [] }) => shownEndpoints(subsets),
    ),
    ageColumn,
  ],
  strategy: { validate: (endpoints) => endpointsCauses(endpoints) },
});

function shownEndpoints(subsets: readonly EndpointSubset[]): string {
  const all = subsets.flatMap(({ addresses = [], ports = [] }) =>
    ports.flatMap((each) => addresses.map(({ ip }) => `${ip}:${each.port}`)),
  );
  const more = all.length > 3 ? ` + ${all.length - 3} more...` : '';
  return all.slice(0, 3).join(',') + more || '<none>';
}
