/**
 * Allocates the cluster IPs and node ports (node-ports.ts) of Services. A new Service gets one address from
 * the Service IP range for each of its IP families. Addresses are preserved across updates, and
 * user-specified addresses are validated.
 *
 * Each allocated address is recorded under its own key in the store (writes/claims.ts), so two Services can
 * never get the same address.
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
import { resolveIpFamilies } from '../../kinds/services/ip-families.ts';
import type { Service } from '../../kinds/services/service.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { invalidError } from '../schema/field-errors.ts';
import { indexBy } from '../watch/cache-index.ts';
import { admitExternalAddresses } from './external-ips.ts';
import { needsNodePortAllocation, withNodePorts } from './node-ports.ts';

/**
 * Returns whether the object is a Service for which the API server must still allocate a cluster IP or a node
 * port.
 */
export function needsAllocation(kind: AnyKind, draft: AnyObject): boolean {
  if (kindId(kind) !== kindId(names.Service)) return false;
  const { spec = {} } = draft as { spec?: Partial<Service['spec']> };
  const { type = 'ClusterIP', clusterIP = '', clusterIPs = [], ipFamilyPolicy = 'SingleStack' } = spec;
  const wantsSecond = ipFamilyPolicy !== 'SingleStack' && clusterIPs.length < 2;
  return (type !== 'ExternalName' && (clusterIP === '' || wantsSecond)) || needsNodePortAllocation(spec);
}

/**
 * Allocates the Service's cluster IPs and node ports. Throws ApiError Forbidden for external IPs that the
 * user may not use, Invalid for a cluster IP outside the service ranges, and InsufficientStorage if a range
 * is exhausted.
 */
export function admitService(call: Call, object: AnyObject, old?: AnyObject): void {
  admitExternalAddresses(call, object, old);
  const { backend, served } = call;
  const { spec } = object as Service;
  const before = old && (old as Service).spec;
  if (spec.type === 'ExternalName') return;
  const ranges = new Map(backend.serviceRanges.map((range) => [familyNames[rangeFamily(range)], range]));
  const families = resolveIpFamilies(spec, before, [...ranges.keys()]);
  if (Array.isArray(families)) throw invalidError(served.kind, object.metadata.name, families);
  const kept = before && before.type !== 'ExternalName' ? before.clusterIP : undefined;
  const { clusterIP = kept, clusterIPs = clusterIP === undefined ? [] : [clusterIP] } = spec;
  const addresses =
    clusterIP === 'None'
      ? ['None']
      : families.ipFamilies.map(
          (family, index) => clusterIPs[index] ?? freeAddress(backend, ranges.get(family)),
        );
  // Assign a new spec instead of mutating the submitted one, so that a retry of the write starts from the
  // user's original request.
  object.spec = {
    ...withNodePorts(backend, spec, before),
    ...families,
    clusterIP: addresses[0],
    clusterIPs: addresses,
  };
  if (clusterIP === 'None') return;
  for (const [index, family] of families.ipFamilies.entries()) {
    const [address = '', range] = [addresses[index], ranges.get(family)];
    const isUsable =
      range && isInRange(range, address) && canonicalAddress(address) !== addressText(range.base);
    if (before?.clusterIPs?.[index] === address || isUsable) continue;
    const where = range
      ? `, ${addressText(range.base + 1n)} to ${addressText(range.base + range.size - 1n)}`
      : ': the cluster has no service range for this IP family';
    throw invalidError(served.kind, object.metadata.name, [
      {
        field: 'spec.clusterIPs',
        message: `Invalid value: ${JSON.stringify(addresses)}: the provided IP is not in the valid range${where}`,
        reason: 'FieldValueInvalid',
      },
    ]);
  }
}

/**
 * The allocator considers at most this many addresses in a Service CIDR. An IPv6 CIDR can be larger, but no
 * cluster has this many Services.
 */
const maxAddresses = 2 ** 32;

const servicesByAddress = indexBy((service) => service.fact(addressesOf));

/**
 * Returns a cluster IP that no cached Service uses. The search starts at a random address, so that concurrent
 * API servers rarely choose the same one.
 */
export function freeAddress({ cache, random }: Call['backend'], range: AddressRange | undefined): string {
  if (!range)
    throw new ApiError(
      'InsufficientStorage',
      'cannot allocate a cluster IP: the cluster has no service range for the requested IP family',
    );
  const services = cache.kind(names.Service);
  // Exclude the network address and the broadcast address of the range.
  const usable = Math.min(Number(range.size) - 2, maxAddresses);
  const start = Math.floor(random.next() * usable);
  for (let step = 0; step < usable; step++) {
    const address = addressText(range.base + 1n + BigInt((start + step) % usable));
    if (servicesByAddress(services, address).length === 0) return address;
  }
  throw new ApiError(
    'InsufficientStorage',
    'cannot allocate a cluster IP: all addresses in the service range are in use',
  );
}

function addressesOf({ spec }: AnyObject): readonly string[] {
  const { clusterIP, clusterIPs = clusterIP === undefined ? [] : [clusterIP] } = spec as Service['spec'];
  return clusterIPs.map(canonicalAddress);
}
