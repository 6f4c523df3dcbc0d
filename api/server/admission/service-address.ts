/**
 * The addresses of services, and their ports on nodes (node-ports.ts): allotted on creation from the service ranges, one of each IP family
 * that the service has, kept over updates, checked when the user chose them. That nobody else has the same is seen to by claims
 * (claims.ts).
 */

import {
  type AddressRange,
  addressText,
  canonicalAddress,
  familyNames,
  isInRange,
  rangeFamily,
} from '../../../lib/ip-address.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { names } from '../../kinds/names.ts';
import { settleFamilies } from '../../kinds/services/ip-families.ts';
import type { Service } from '../../kinds/services/service.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { invalidError } from '../schema/field-errors.ts';
import { admitExternalAddresses } from './external-addresses.ts';
import { wantsNodePort, withNodePorts } from './node-ports.ts';

/** Whether the draft leaves it to the server which address or which ports it gets. */
export function wantsAllotment(kind: AnyKind, draft: AnyObject): boolean {
  if (kindId(kind) !== kindId(names.Service)) return false;
  const { spec = {} } = draft as unknown as { spec?: Partial<Service['spec']> };
  const { type = 'ClusterIP', clusterIP = '', clusterIPs = [], ipFamilyPolicy = 'SingleStack' } = spec;
  const wantsSecond = ipFamilyPolicy !== 'SingleStack' && clusterIPs.length < 2;
  return (type !== 'ExternalName' && (clusterIP === '' || wantsSecond)) || wantsNodePort(spec);
}

/** Gives the service its addresses and ports. Throws ApiError Forbidden for addresses outside of the cluster that its writer may not use, Invalid for an address outside the ranges, InsufficientStorage when all are taken. */
export function admitService(call: Call, object: AnyObject, old?: AnyObject): void {
  admitExternalAddresses(call, object, old);
  const { backend, served } = call;
  const { spec } = object as unknown as Service;
  const before = old && (old as unknown as Service).spec;
  if (spec.type === 'ExternalName') {
    object.spec = withNodePorts(backend, spec, before);
    return;
  }
  const ranges = new Map(backend.serviceRanges.map((range) => [familyNames[rangeFamily(range)], range]));
  const families = settleFamilies(spec, before, [...ranges.keys()]);
  if (Array.isArray(families)) throw invalidError(served.kind, object.metadata.name, families);
  const kept = before && before.type !== 'ExternalName' ? before.clusterIP : undefined;
  const { clusterIP = kept, clusterIPs = clusterIP === undefined ? [] : [clusterIP] } = spec;
  const addresses =
    clusterIP === 'None'
      ? ['None']
      : families.ipFamilies.map(
          (family, index) => clusterIPs[index] ?? freeAddress(backend, ranges.get(family)),
        );
  // Another spec: a draft that is tried again still says what was asked for.
  object.spec = {
    ...withNodePorts(backend, spec, before),
    ...families,
    clusterIP: addresses[0],
    clusterIPs: addresses,
  };
  if (clusterIP === 'None') return;
  for (const [index, family] of families.ipFamilies.entries()) {
    const [address = '', range] = [addresses[index], ranges.get(family)];
    if (before?.clusterIPs?.[index] === address || (range && isInRange(range, address))) continue;
    const where = range
      ? `, ${addressText(range.base)} to ${addressText(range.base + range.size - 1n)}`
      : ': the cluster has none of its IP family';
    throw invalidError(served.kind, object.metadata.name, [
      {
        field: 'spec.clusterIPs',
        message: `Invalid value: ${JSON.stringify(addresses)}: the provided IP is not in the valid range${where}`,
        reason: 'FieldValueInvalid',
      },
    ]);
  }
}

/** So many are more than anybody has services; ranges of IPv6 have more. */
const mostAddresses = 2 ** 32;

/** One that no service known here has, from a random place on, so that servers seldom choose the same. */
function freeAddress({ cache, random }: Call['backend'], range: AddressRange | undefined): string {
  if (!range) throw new ApiError('InsufficientStorage', 'the cluster has no range for such an address');
  const taken = new Set<string>();
  for (const service of cache.kind(names.Service).list())
    for (const address of service.fact(addressesOf)) taken.add(address);
  // Neither the range's own name nor its broadcast address.
  const usable = Math.min(Number(range.size) - 2, mostAddresses);
  const start = Math.floor(random.next() * usable);
  for (let step = 0; step < usable; step++) {
    const address = addressText(range.base + 1n + BigInt((start + step) % usable));
    if (!taken.has(address)) return address;
  }
  throw new ApiError('InsufficientStorage', 'every address of the service range is taken');
}

function addressesOf({ spec }: AnyObject): readonly string[] {
  const { clusterIP, clusterIPs = clusterIP === undefined ? [] : [clusterIP] } = spec as Service['spec'];
  return clusterIPs.map(canonicalAddress);
}
