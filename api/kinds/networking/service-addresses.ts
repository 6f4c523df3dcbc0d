/**
 * ServiceCIDR and IPAddress (networking.k8s.io/v1). A ServiceCIDR is a range of Service IP addresses, and an
 * IPAddress records the owner of one address. The API server publishes its range as the ServiceCIDR
 * `kubernetes`. It tracks allocated addresses internally, not through IPAddress objects.
 */

import { canonicalAddress, familyOf, networkOf, rangeText } from '../../../lib/ip-address.ts';
import { causeIf } from '../../meta/api-error.ts';
import type { Condition } from '../../meta/conditions.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { changedFields, rules } from '../field-rules.ts';
import { names } from '../names.ts';
import type { MessageFields } from '../protobuf/message-fields.ts';
import { messageKind } from '../stored-only/message-kind.ts';
import { anyName, cidr, dnsSubdomain, onePerFamily } from '../value-rules.ts';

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
  validate: ({ spec: { cidrs = [] } = {} }, old) => {
    // A range with one IP family may gain the other.
    const isChanged = old?.spec?.cidrs?.some((range, index) => range !== cidrs[index]);
    return [...rangeCauses({ cidrs }, 'spec'), ...causeIf('spec.cidrs', isChanged && 'field is immutable')];
  },
  warnings: ({ metadata }) =>
    metadata.name === defaultServiceCidrName
      ? []
      : [
          "spec.cidrs: has no effect: Service addresses are allocated only from the API server's --service-cidr",
        ],
});

const rangeCauses = rules<MessageFields<'ServiceCIDRSpec'>>({
  'cidrs!': onePerFamily,
  'cidrs[]': (text: string) => {
    const range = networkOf(text);
    return range ? rangeText(range) !== text && `must be written as ${rangeText(range)}` : cidr(text);
  },
});

const ownerCauses = rules<MessageFields<'IPAddress'>>({
  'spec!': {
    'parentRef!': { group: dnsSubdomain, 'resource!': anyName, namespace: anyName, 'name!': anyName },
  },
});

export const ownedAddressKind = messageKind<OwnedAddress>(names.IPAddress, {
  description: 'An IPAddress records the owner of the IP address that it is named after.',
  nameError: (name) =>
    familyOf(name) && canonicalAddress(name) === name
      ? undefined
      : 'must be a valid IP address in canonical form',
  columns: [
    ['ParentRef', 'The object that owns the address.', ({ spec }) => ownerCell(spec?.parentRef ?? {})],
  ],
  validate: (address, old) => [...ownerCauses(address), ...changedFields(address, old, ['spec.parentRef'])],
});

/**
 * Formats the owner of an IP address, for example as `services/default/web`. If the owner has an API group,
 * the first segment is `<resource>.<group>`.
 */
function ownerCell({ group, resource = '', namespace, name = '' }: AddressOwner): string {
  return [group ? `${resource}.${group}` : resource, ...(namespace ? [namespace] : []), name].join('/');
}
