/**
 * The external IPs of a Service (`spec.externalIPs`). The network outside the cluster routes these IPs to
 * nodes, and the nodes forward the traffic on the Service's ports. The Service also captures traffic that
 * nodes and tasks send to these IPs. Because an external IP can intercept traffic in this way, permission to
 * write Services is not enough to use one.
 *
 * Invariant: external IPs take effect only if the Service has the condition
 * `gantry.dev/ExternalAddressesAdmitted`. The API server sets the condition if the user who wrote the Service
 * is allowed to use all of the IPs (api/server/admission/external-ips.ts). Earlier Gantry versions ignored
 * `spec.externalIPs`, so they stored external IPs without this check.
 */

import { canonicalAddress, familyOf, isInRange, parseRange } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import type { Claim } from '../define-kind.ts';
import type { Service } from './service-schema.ts';

/** The type of the Service condition that says whether the Service may use its external addresses. */
export const externalAddressesCondition = 'gantry.dev/ExternalAddressesAdmitted';

/**
 * Returns the Service's `spec.externalIPs` if they are in effect, which requires that the API server has
 * admitted them. Otherwise returns an empty list.
 */
export function externalAddresses({ spec, status }: Partial<Pick<Service, 'spec' | 'status'>>): string[] {
  const isAdmitted = isConditionTrue(status?.conditions, externalAddressesCondition);
  return isAdmitted && spec?.type !== 'ExternalName'
    ? [...new Set(spec?.externalIPs?.map(canonicalAddress))]
    : [];
}

/**
 * Returns the combinations of external IP and port that no other Service may use. Two Services may share an
 * external IP, but only on different ports.
 */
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

/** Unspecified, loopback and link-local ranges, which are never routed to other machines. */
const unroutableRanges = [
  '0.0.0.0/32',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/24',
  '::/127',
  'fe80::/10',
  'ff02::/16',
].map(parseRange);

/**
 * Validates `spec.externalIPs`. Addresses already on the old object are skipped, since they may predate this
 * check.
 */
export function validateExternalAddresses({ externalIPs = [] }: Service['spec'], old?: Service): Cause[] {
  return externalIPs.flatMap((address, index): Cause[] => {
    if (old?.spec.externalIPs?.includes(address)) return [];
    const invalid = (why: string): Cause[] => [
      { field: `spec.externalIPs[${index}]`, message: `Invalid value: ${JSON.stringify(address)}: ${why}` },
    ];
    if (familyOf(address) === undefined) return invalid('must be a valid IP address');
    const isUnroutable = unroutableRanges.some((range) => isInRange(range, address));
    return isUnroutable ? invalid('must not be an unspecified, loopback or link-local address') : [];
  });
}
