/**
 * Defaults and validates the IP families of a Service, following the Kubernetes rules. The primary family is
 * immutable; a secondary one is added or removed through `ipFamilyPolicy`. Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import { type FamilyName, familyNames, familyOf } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { EndpointSlice } from './endpoint-slice.ts';
import type { Service } from './service-schema.ts';

type Spec = Service['spec'];
type Families = Pick<Spec, 'clusterIPs' | 'ipFamilies' | 'ipFamilyPolicy'>;

const invalid = (field: string, message: string): Cause => ({ field, message, reason: 'FieldValueInvalid' });

/**
 * Copies IP family fields from the previous spec if an update omits them. Clients that do not know about
 * dual-stack send such updates. If the update switches to SingleStack, the secondary family is dropped.
 */
export function withFamiliesBefore(spec: Spec, before: Spec): Spec {
  const { clusterIP, ipFamilyPolicy = before.ipFamilyPolicy } = spec;
  const isSame = clusterIP === undefined || clusterIP === before.clusterIP;
  const clusterIPs = spec.clusterIPs ?? (isSame ? before.clusterIPs : undefined);
  const ipFamilies = spec.ipFamilies ?? before.ipFamilies;
  // With the SingleStack policy, truncate `clusterIPs` and `ipFamilies` to their first entry. Do not truncate
  // a list that the user changed in this update.
  const kept = <T>(now: T[] | undefined, then: T[] | undefined): T[] | undefined =>
    ipFamilyPolicy === 'SingleStack' && isDeepStrictEqual(now, then) ? now?.slice(0, 1) : now;
  const families = {
    ipFamilyPolicy,
    clusterIPs: kept(clusterIPs, before.clusterIPs),
    ipFamilies: kept(ipFamilies, before.ipFamilies),
  };
  const definedFields = Object.entries(families).filter(([, value]) => value !== undefined);
  return { ...spec, ...Object.fromEntries(definedFields) };
}

/** Validates the IP family fields, independently of which families the cluster supports. */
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
    // Skip `clusterIPs[0]`: a change to the primary address is reported as an error on `spec.clusterIP`
    // instead.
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
 * Resolves a Service's IP families and policy, or returns errors if the cluster cannot provide them.
 * `cluster` lists the cluster's families, with the default first.
 */
export function resolveIpFamilies(
  spec: Spec,
  before: Spec | undefined,
  cluster: readonly FamilyName[],
): Required<Pick<Families, 'ipFamilies' | 'ipFamilyPolicy'>> | Cause[] {
  const { clusterIP, clusterIPs = [], selector = {} } = spec;
  const isFree = clusterIP === 'None' && Object.keys(selector).length === 0;
  const ipFamilyPolicy = spec.ipFamilyPolicy ?? (isFree ? 'RequireDualStack' : 'SingleStack');
  // If this update leaves the Service's IP family settings unchanged, the Service keeps its IP families. This
  // holds even if the cluster's IP families have changed in the meantime.
  if (spec.ipFamilies?.length && before && isDeepStrictEqual(factsOf(spec), factsOf(before)))
    return { ipFamilies: spec.ipFamilies, ipFamilyPolicy };
  const given = clusterIPs.flatMap((address) => nameOf(address) ?? []);
  const requested = [...(spec.ipFamilies ?? []), ...given.slice(spec.ipFamilies?.length ?? 0)];
  const families = requested.length > 0 ? requested : cluster.slice(0, 1);
  const isDual = ipFamilyPolicy !== 'SingleStack';
  const others = (['IPv4', 'IPv6'] as const).filter((family) => !families.includes(family));
  // A headless Service without a selector has user-managed endpoints, so it may use both families on any
  // cluster.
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

/**
 * For a dual-stack Service, returns only the EndpointSlices of the primary IP family. Callers then see each
 * endpoint once, instead of once per family.
 */
export function slicesOfFirstFamily<Slice extends Pick<EndpointSlice, 'addressType'>>(
  { ipFamilies = [], selector = {} }: Partial<Spec>,
  slices: readonly Slice[],
): readonly Slice[] {
  // A Service without a selector has manually managed endpoints, which may exist in only one IP family.
  // Return all of the Service's EndpointSlices in that case, whatever their family.
  if (ipFamilies.length < 2 || Object.keys(selector).length === 0) return slices;
  return slices.filter(({ addressType }) => addressType === ipFamilies[0]);
}
