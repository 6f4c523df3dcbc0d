/**
 * Compares a backup with the settings of the cluster that it is restored into: the name and the address ranges. A
 * Service whose cluster IP is outside the range, or belongs to a Service that stays, gets another one. Pure functions.
 */
import {
  type AddressRange,
  addressText,
  canonicalAddress,
  familyOf,
  isInRange,
  rangeFamily,
  rangeText,
} from '../../../lib/ip-address.ts';
import { clusterInfo, publicNamespace } from '../../kinds/access/cluster-info.ts';
import { defaultNamespace, names } from '../../kinds/names.ts';
import { defaultServiceCidrName } from '../../kinds/networking/service-addresses.ts';
import type { Service } from '../../kinds/resources.ts';
import { ApiError } from '../../meta/api-error.ts';
import { keyOf } from '../../meta/object-meta.ts';
import { claimKey, isClaimKey, kindId, storeKey } from '../objects/keys.ts';
import { kubernetesServiceName } from '../reconcilers/kubernetes-service-names.ts';
import { holderOf, type Item, type RegistryState } from './registry-state.ts';
import type { RestorePlan } from './restore-plan.ts';

const apiServiceKey = storeKey(names.Service, `${defaultNamespace}/${kubernetesServiceName}`);
const infoKey = storeKey(names.ConfigMap, `${publicNamespace}/${clusterInfo}`);

/** Returns a warning for each setting that differs between the backup's cluster and this cluster. */
export function settingsWarnings(
  saved: RegistryState,
  now: RegistryState,
  serviceRanges: readonly AddressRange[],
): string[] {
  const [before = {}, present = {}] = [saved, now].map(
    ({ objects }) => objects.get(infoKey)?.object['data'] as Record<string, string> | undefined,
  );
  const savedRanges = saved.objects.get(storeKey(names.ServiceCIDR, defaultServiceCidrName))?.object.spec;
  const ranges = serviceRanges.map(rangeText);
  const services = savedRanges?.['cidrs'] as string[] | undefined;
  const settings = [
    [
      'name',
      '--name',
      before['cluster'],
      present['cluster'],
      'DNS names that end in the old name do not resolve',
    ],
    [
      'task range',
      '--cluster-cidr',
      before['clusterCidr'],
      present['clusterCidr'],
      'restored nodes keep ranges outside of it',
    ],
    [
      'Service range',
      '--service-cidr',
      services?.every((cidr) => ranges.includes(cidr)) ? undefined : services?.join(),
      ranges.join(),
      'Services get new cluster IPs',
    ],
  ];
  return settings
    .filter(([, , old, current]) => old !== undefined && current !== undefined && old !== current)
    .map(
      ([what, flag, old, current, effect]) =>
        `the backup's cluster had the ${what} ${old}, but this cluster has ${current}, so ${effect}; to avoid that, create the cluster with 'gantry server ${flag} ${old}'`,
    );
}

const addressKey = (address: string): string => claimKey(`addresses/${canonicalAddress(address)}`);

function addressesOf({ object }: Item): string[] {
  const { clusterIP = '', clusterIPs = [clusterIP] } = (object as Service).spec;
  return clusterIPs.filter((address) => familyOf(address) !== undefined);
}

interface AddressFacts {
  plan: RestorePlan;
  serviceRanges: readonly AddressRange[];
  /** Reports whether the restore leaves an existing object alone, because it is in another namespace. */
  isOutOfScope(item: Item): boolean;
}

/**
 * Changes the Services in `saved`, and their records, so that their addresses and ports are usable. Returns the
 * changes to report, by store key. Throws ApiError Conflict if the cluster has no address for a Service.
 */
export function reassignAddresses(saved: RegistryState, facts: AddressFacts): Map<string, string> {
  const { plan, serviceRanges, isOutOfScope } = facts;
  const otherHolder = (key: string): Item | undefined => {
    const record = plan.now.records.get(key);
    const holder = record && plan.now.objects.get(holderOf(record));
    return holder && isOutOfScope(holder) ? holder : undefined;
  };
  const details = new Map<string, string>();
  for (const item of saved.ofKind(kindId(names.Service))) {
    const before = addressesOf(item);
    const clusterIPs = before.map((address) => {
      if (serviceRanges.some((range) => isInRange(range, address)) && !otherHolder(addressKey(address)))
        return address;
      const next = freeAddress(item, address, { ...facts, saved });
      const record = { key: addressKey(next), value: Buffer.from(JSON.stringify(item.key)), modRevision: 0 };
      saved.records.delete(addressKey(address));
      saved.records.set(record.key, record);
      return next;
    });
    if (clusterIPs.every((address, at) => address === before[at])) continue;
    // Keep the current annotations of the `kubernetes` Service, from which nodes learn the Service range.
    const { metadata } = item.object;
    const annotations =
      item.key === apiServiceKey && plan.now.objects.get(item.key)?.object.metadata.annotations;
    saved.replace(item, {
      ...item.object,
      metadata: annotations ? { ...metadata, annotations } : metadata,
      spec: { ...item.object.spec, clusterIP: clusterIPs[0], clusterIPs },
    });
    details.set(
      item.key,
      `its cluster IP becomes ${clusterIPs.join()}, because ${before.join()} is not available`,
    );
  }
  for (const record of [...saved.records.values()].filter(({ key }) => isClaimKey(key))) {
    const [item, other] = [saved.objects.get(holderOf(record)), otherHolder(record.key)];
    if (!item || !other) continue;
    const what = record.key
      .slice(claimKey('').length)
      .replace(/(?:es|s)\//, ' ')
      .replace('-', ' ');
    throw new ApiError(
      'Conflict',
      `nothing was changed: Service ${keyOf(item.object)} needs the ${what}, which Service ${keyOf(other.object)} has now; give that Service another one, and restore again`,
    );
  }
  return details;
}

/** Chooses a cluster IP for a Service. Prefers its current address, so that a repeated restore changes nothing. */
function freeAddress(
  item: Item,
  old: string,
  { plan: { now }, serviceRanges, saved }: AddressFacts & { saved: RegistryState },
): string {
  const range = serviceRanges.find((one) => rangeFamily(one) === familyOf(old));
  const present = now.objects.get(item.key);
  const own = (present ? addressesOf(present) : []).find((address) => familyOf(address) === familyOf(old));
  if (own !== undefined && !saved.records.has(addressKey(own))) return own;
  for (let offset = (range?.size ?? 0n) - 2n; range && offset > 1n; offset--) {
    const address = addressText(range.base + offset);
    if (![saved, now].some(({ records }) => records.has(addressKey(address)))) return address;
  }
  throw new ApiError(
    'Conflict',
    `nothing was changed: this cluster has no IPv${familyOf(old)} address for Service ${keyOf(item.object)}, which had ${old}; create the cluster with the --service-cidr of the backup's cluster`,
  );
}
