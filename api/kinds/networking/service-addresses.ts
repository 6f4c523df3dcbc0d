/**
 * ServiceCIDR and IPAddress (networking.k8s.io/v1). A ServiceCIDR is a range of Service IP addresses, and an
 * IPAddress records the owner of one address. The API server publishes its range as the ServiceCIDR
 * `kubernetes`. It tracks allocated addresses internally, not through IPAddress objects.
 */

import { isIpAddress } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { Condition } from '../../meta/conditions.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { messageKind } from '../stored-only/message-kind.ts';

export const defaultServiceCidrName = 'kubernetes';

interface ServiceRange extends KubeObject {
  spec?: { cidrs?: string[] };
  status: { conditions?: Condition[] };
}

interface AddressOwner {
  group?: string;
  resource?: string;
  namespace?: string;
  name?: string;
}

interface OwnedAddress extends KubeObject {
  spec?: { parentRef?: AddressOwner };
}

export const serviceRangeKind = messageKind<ServiceRange>(names.ServiceCIDR, {
  description: 'A range of IP addresses for Services.',
  columns: [
    ['CIDRs', 'The CIDRs of the range, at most one per IP family.', ({ spec }) => spec?.cidrs?.join(',')],
  ],
  validate: ({ spec: { cidrs = [] } = {} }, old) => [
    ...(cidrs.length === 1 || cidrs.length === 2
      ? []
      : [{ field: 'spec.cidrs', message: 'must have one CIDR, or one for each IP family' }]),
    ...cidrs.flatMap(rangeCauses),
    ...(old && cidrs.join() !== old.spec?.cidrs?.join()
      ? [{ field: 'spec.cidrs', message: 'field is immutable' }]
      : []),
  ],
  warnings: ({ metadata }) =>
    metadata.name === defaultServiceCidrName
      ? []
      : [
          "spec.cidrs: has no effect: Service addresses are allocated only from the API server's --service-cidr",
        ],
});

function rangeCauses(range: string, index: number): Cause[] {
  const [address = '', bits = '', ...rest] = range.split('/');
  const most = isIpAddress(address, 4) ? 32 : isIpAddress(address, 6) ? 128 : -1;
  const isRange = rest.length === 0 && /^\d{1,3}$/.test(bits) && Number(bits) <= most;
  return isRange
    ? []
    : [
        {
          field: `spec.cidrs[${index}]`,
          message: 'must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)',
        },
      ];
}

export const ownedAddressKind = messageKind<OwnedAddress>(names.IPAddress, {
  description: 'An IPAddress records the owner of the IP address that it is named after.',
  nameError: (name) =>
    isIpAddress(name, 4) || isIpAddress(name, 6) ? undefined : 'must be a valid IP address in canonical form',
  columns: [
    ['ParentRef', 'The object that owns the address.', ({ spec }) => ownerCell(spec?.parentRef ?? {})],
  ],
  validate: ({ spec }) =>
    spec?.parentRef?.resource && spec.parentRef.name
      ? []
      : [
          {
            field: 'spec.parentRef',
            message: 'must specify both resource and name',
            reason: 'FieldValueRequired',
          },
        ],
});

/**
 * Formats the owner of an IP address, for example as `services/default/web`. If the owner has an API group,
 * the first segment is `<resource>.<group>`.
 */
function ownerCell({ group, resource = '', namespace, name = '' }: AddressOwner): string {
  return [group ? `${resource}.${group}` : resource, ...(namespace ? [namespace] : []), name].join('/');
}
