/**
 * ServiceCIDR and IPAddress (networking.k8s.io/v1): from where services get their addresses, and who has which. The API
 * server tells its range in the ServiceCIDR `kubernetes`, and keeps its own account of addresses.
 */

import { isIpAddress } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { Condition } from '../../meta/conditions.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { messageKind } from '../stored-only/message-kind.ts';

export const ownServiceRange = 'kubernetes';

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
  description: 'A range of addresses for services.',
  columns: [['CIDRs', 'The range, perhaps one of each family.', ({ spec }) => spec?.cidrs?.join(',')]],
  validate: ({ spec: { cidrs = [] } = {} }, old) => [
    ...(cidrs.length === 1 || cidrs.length === 2
      ? []
      : [{ field: 'spec.cidrs', message: 'must have one range, or one of each IP family' }]),
    ...cidrs.flatMap(rangeCauses),
    ...(old && cidrs.join() !== old.spec?.cidrs?.join()
      ? [{ field: 'spec.cidrs', message: 'field is immutable' }]
      : []),
  ],
  warnings: ({ metadata }) =>
    metadata.name === ownServiceRange
      ? []
      : ["spec.cidrs: has no effect: services get addresses from the API server's --service-cidr alone"],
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
  description: 'An address, by its name, and whose it is.',
  nameError: (name) =>
    isIpAddress(name, 4) || isIpAddress(name, 6) ? undefined : 'must be a valid IP address in canonical form',
  columns: [['ParentRef', 'Who has it.', ({ spec }) => ownerCell(spec?.parentRef ?? {})]],
  validate: ({ spec }) =>
    spec?.parentRef?.resource && spec.parentRef.name
      ? []
      : [
          {
            field: 'spec.parentRef',
            message: 'must name a resource and its name',
            reason: 'FieldValueRequired',
          },
        ],
});

/** `services/default/web`, and with the group where there is one. */
function ownerCell({ group, resource = '', namespace, name = '' }: AddressOwner): string {
  return [group ? `${resource}.${group}` : resource, ...(namespace ? [namespace] : []), name].join('/');
}
