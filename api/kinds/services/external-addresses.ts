/**
 * Addresses outside of the cluster at which a service is reached (`spec.externalIPs`): others lead them to nodes, which pass on what
 * arrives for the ports of the service. A node or a task that connects to such an address gets there too, so not everybody who may write
 * services may take one.
 *
 * Invariant: they have an effect only with the condition below, which the API server writes when their writer may use all of them
 * (api/server/admission/external-addresses.ts). Earlier builds kept them for everybody, as they led nowhere.
 */

import { canonicalAddress, familyOf, isInRange, parseRange } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import type { Claim } from '../define-kind.ts';
import type { Service } from './service-schema.ts';

export const externalAddressesCondition = 'gantry.dev/ExternalAddressesAdmitted';

/** Those that lead to the service. */
export function externalAddresses({ spec, status }: Partial<Pick<Service, 'spec' | 'status'>>): string[] {
  const isAdmitted = isConditionTrue(status?.conditions, externalAddressesCondition);
  return isAdmitted && spec?.type !== 'ExternalName'
    ? [...new Set(spec?.externalIPs?.map(canonicalAddress))]
    : [];
}

/** Services can share an address, and no port of it. */
export function externalClaims(service: Service): Claim[] {
  const { ports = [] } = service.spec;
  const written = (service.spec.externalIPs ?? []).map(canonicalAddress);
  return externalAddresses(service).flatMap((address) =>
    ports.map(({ port, protocol }) => ({
      key: `external-addresses/${address}/${protocol}/${port}`,
      field: `spec.externalIPs[${written.indexOf(address)}]`,
    })),
  );
}

/** What a machine never leads anywhere else: itself, and its link. */
const unled = [
  '0.0.0.0/32',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/24',
  '::/127',
  'fe80::/10',
  'ff02::/16',
].map(parseRange);

/** What was there before somebody looked at it stays as it is. */
export function validateExternalAddresses({ externalIPs = [] }: Service['spec'], old?: Service): Cause[] {
  return externalIPs.flatMap((address, index): Cause[] => {
    if (old?.spec.externalIPs?.includes(address)) return [];
    const invalid = (why: string): Cause[] => [
      { field: `spec.externalIPs[${index}]`, message: `Invalid value: ${JSON.stringify(address)}: ${why}` },
    ];
    if (familyOf(address) === undefined) return invalid('must be a valid IP address');
    const isUnled = unled.some((range) => isInRange(range, address));
    return isUnled ? invalid('must be an address that can be led to other machines') : [];
  });
}
