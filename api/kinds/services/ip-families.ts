/**
 * The IP families of a service: of which it has an address, and so its endpoints. The first is for ever; a second one comes and goes with
 * `ipFamilyPolicy`. The rules are Kubernetes'. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import { type FamilyName, familyNames, familyOf } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { EndpointSlice } from './endpoint-slice.ts';
import type { Service } from './service-schema.ts';

type Spec = Service['spec'];
type Families = Pick<Spec, 'clusterIPs' | 'ipFamilies' | 'ipFamilyPolicy'>;

const invalid = (field: string, message: string): Cause => ({ field, message, reason: 'FieldValueInvalid' });

/** What a client that does not know of these fields leaves out of an update, or can only mean to give up. */
export function withFamiliesBefore(spec: Spec, before: Spec): Spec {
  const { clusterIP, ipFamilyPolicy = before.ipFamilyPolicy } = spec;
  const isSame = clusterIP === undefined || clusterIP === before.clusterIP;
  const clusterIPs = spec.clusterIPs ?? (isSame ? before.clusterIPs : undefined);
  const ipFamilies = spec.ipFamilies ?? before.ipFamilies;
  // To ask for one family is to give up the second, unless something else is said of them, too.
  const kept = <T>(now: T[] | undefined, then: T[] | undefined): T[] | undefined =>
    ipFamilyPolicy === 'SingleStack' && isDeepStrictEqual(now, then) ? now?.slice(0, 1) : now;
  const families = {
    ipFamilyPolicy,
    clusterIPs: kept(clusterIPs, before.clusterIPs),
    ipFamilies: kept(ipFamilies, before.ipFamilies),
  };
  const said = Object.entries(families).filter(([, value]) => value !== undefined);
  return { ...spec, ...Object.fromEntries(said) };
}

/** What is wrong whichever families the cluster has. */
export function validateFamilies(spec: Spec, before: Spec | undefined): Cause[] {
  const { clusterIPs = [], ipFamilies = [], ipFamilyPolicy } = spec;
  const causes: Cause[] = [];
  if (clusterIPs.length > 1 && clusterIPs.includes('None'))
    causes.push(invalid('spec.clusterIPs', "'None' must be the first and only value"));
  if (new Set(ipFamilies).size < ipFamilies.length)
    causes.push({
      field: 'spec.ipFamilies[1]',
      message: `Duplicate value: ${JSON.stringify(ipFamilies[1])}`,
      reason: 'FieldValueDuplicate',
    });
  for (const [index, address] of clusterIPs.entries()) {
    const [field, family, wanted] = [`spec.clusterIPs[${index}]`, nameOf(address), ipFamilies[index]];
    if (address === 'None') continue;
    if (family === undefined) causes.push(invalid(field, 'must be a valid IP address'));
    else if (wanted !== undefined && wanted !== family)
      causes.push(invalid(field, `expected an ${wanted} value as indicated by \`ipFamilies[${index}]\``));
  }
  const given = clusterIPs.map(nameOf);
  if (given.length === 2 && given[0] !== undefined && given[0] === given[1])
    causes.push(invalid('spec.clusterIPs', 'may specify no more than one IP for each IP family'));
  const isSingle = (ipFamilyPolicy ?? 'SingleStack') === 'SingleStack';
  for (const [what, all] of Object.entries({ 'cluster IPs': clusterIPs, 'IP families': ipFamilies }))
    if (isSingle && all.length > 1)
      causes.push(
        invalid(
          'spec.ipFamilyPolicy',
          `must be 'RequireDualStack' or 'PreferDualStack' when multiple ${what} are specified`,
        ),
      );
  return [...causes, ...(before ? changes(spec, before) : [])];
}

function nameOf(address: string): FamilyName | undefined {
  const family = familyOf(address);
  return family && familyNames[family];
}

function changes({ ipFamilies = [], clusterIPs = [], ipFamilyPolicy }: Spec, before: Spec): Cause[] {
  const pairs = [
    ['ipFamilies', 'IP family', ipFamilies, before.ipFamilies ?? []],
    ['clusterIPs', 'cluster IP', clusterIPs, before.clusterIPs ?? []],
  ] as const;
  return pairs.flatMap(([field, what, now, then]) => [
    // That of the first address is said with clusterIP.
    ...now.flatMap((value, index) =>
      then[index] === undefined || value === then[index] || (field === 'clusterIPs' && index === 0)
        ? []
        : [
            invalid(
              `spec.${field}[${index}]`,
              `Invalid value: ${JSON.stringify(value)}: may not change once set`,
            ),
          ],
    ),
    ...(now.length > 0 && now.length < then.length && ipFamilyPolicy !== 'SingleStack'
      ? [invalid('spec.ipFamilyPolicy', `must be 'SingleStack' to release the secondary ${what}`)]
      : []),
  ]);
}

/**
 * What the service has in a cluster with these families, the first being that of who asks for none; or why it cannot have what it
 * asks for.
 */
export function settleFamilies(
  spec: Spec,
  before: Spec | undefined,
  cluster: readonly FamilyName[],
): Required<Pick<Families, 'ipFamilies' | 'ipFamilyPolicy'>> | Cause[] {
  const { clusterIP, clusterIPs = [], selector = {} } = spec;
  const isFree = clusterIP === 'None' && Object.keys(selector).length === 0;
  const ipFamilyPolicy = spec.ipFamilyPolicy ?? (isFree ? 'RequireDualStack' : 'SingleStack');
  // A cluster that has other families than it had changes no service.
  if (spec.ipFamilies?.length && before && isDeepStrictEqual(factsOf(spec), factsOf(before)))
    return { ipFamilies: spec.ipFamilies, ipFamilyPolicy };
  const given = clusterIPs.flatMap((address) => nameOf(address) ?? []);
  const asked = [...(spec.ipFamilies ?? []), ...given.slice(spec.ipFamilies?.length ?? 0)];
  const families = asked.length > 0 ? asked : cluster.slice(0, 1);
  const isDual = ipFamilyPolicy !== 'SingleStack';
  const others = (['IPv4', 'IPv6'] as const).filter((family) => !families.includes(family));
  // Whoever writes its endpoints may write both, whatever the cluster has.
  if (isFree) return { ipFamilies: isDual ? [...families, ...others] : families, ipFamilyPolicy };
  const causes = families.flatMap((family, index) =>
    cluster.includes(family)
      ? []
      : [
          spec.ipFamilies?.[index] === undefined
            ? invalid(`spec.clusterIPs[${index}]`, `${family} is not configured on this cluster`)
            : invalid(
                `spec.ipFamilies[${index}]`,
                `Invalid value: "${family}": not configured on this cluster`,
              ),
        ],
  );
  if (ipFamilyPolicy === 'RequireDualStack' && cluster.length < 2)
    causes.unshift(invalid('spec.ipFamilyPolicy', 'this cluster is not configured for dual-stack services'));
  if (causes.length > 0) return causes;
  const more = isDual ? others.filter((family) => cluster.includes(family)) : [];
  return { ipFamilies: [...families, ...more], ipFamilyPolicy };
}

function factsOf({ clusterIPs, ipFamilies, ipFamilyPolicy }: Spec): Families {
  return { clusterIPs, ipFamilies, ipFamilyPolicy };
}

/** For who wants each endpoint once: of a service with both families, those of its first. */
export function slicesOfFirstFamily<Slice extends Pick<EndpointSlice, 'addressType'>>(
  { ipFamilies = [], selector = {} }: Partial<Spec>,
  slices: readonly Slice[],
): readonly Slice[] {
  // Whoever writes endpoints by hand may have written each once.
  if (ipFamilies.length < 2 || Object.keys(selector).length === 0) return slices;
  return slices.filter(({ addressType }) => addressType === ipFamilies[0]);
}
