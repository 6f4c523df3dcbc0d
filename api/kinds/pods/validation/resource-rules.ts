/** Kubernetes' rules for the requests and limits of containers and of whole pods. */
import { qualifiedNameError } from '../../../meta/names.ts';
import { isQuantity, parseQuantity, type ResourceList } from '../../../meta/quantity.ts';
import { anyValue, type Message, type Messages, type Rule } from '../../field-rules.ts';
import { resourceNameError } from '../../tasks/task-container.ts';
import { taskLevelRule } from '../../tasks/task-resource-rules.ts';
import { isHugePages } from '../../tasks/task-resources.ts';
import { dnsLabel, dnsSubdomain, exactlyOne, notNegative, unique, wholeAmount } from '../../value-rules.ts';
import { containersOf } from '../pod-containers.ts';
import type { PodFields, PodResources, PodSpec } from '../pod-types.ts';

const nano = (amount: string): bigint => parseQuantity(amount).nano;
const isExtended = (name: string): boolean => name.includes('/') && !name.includes('kubernetes.io/');
/** Gantry's own resources, such as shares of a GPU, need no limit. */
const needsEqualLimit = (name: string): boolean =>
  isHugePages(name) || (isExtended(name) && !name.startsWith('gantry.dev/'));

function nameError(name: string, part: 'requests' | 'limits'): Message {
  if (name.includes('/') || isHugePages(name))
    return qualifiedNameError(name) ?? (name.startsWith('requests.') && "must not start with 'requests.'");
  return resourceNameError(name, part);
}

function pageCountError(name: string, amount: string): string | false {
  const size = name.slice('hugepages-'.length);
  const isWhole = isQuantity(size) && nano(size) > 0n && nano(amount) % nano(size) === 0n;
  return !isWhole && `must be a multiple of the page size ${size}`;
}

function amountError(name: string, amount: string, part: 'requests' | 'limits'): Message {
  return (
    nameError(name, part) ||
    notNegative(amount) ||
    (isExtended(name) && wholeAmount(amount)) ||
    (isHugePages(name) && pageCountError(name, amount))
  );
}

function amountsRule({ requests = {}, limits = {} }: PodResources): Messages {
  const messages: Messages = {};
  for (const [name, limit] of Object.entries(limits))
    messages[`limits[${name}]`] = amountError(name, limit, 'limits');
  // A request that equals its limit may be a default. Report its problem only once, for the limit.
  for (const [name, request] of Object.entries(requests)) {
    const limit = limits[name];
    if (request === limit) continue;
    messages[`requests[${name}]`] = amountError(name, request, 'requests');
    const prefix = `Invalid value: ${JSON.stringify(request)}: must be`;
    if (limit === undefined)
      messages[`limits[${name}]`] = needsEqualLimit(name) && 'Required value: must be set to the request';
    else if (needsEqualLimit(name) && nano(request) !== nano(limit))
      messages['requests'] = `${prefix} equal to ${name} limit of ${limit}`;
    else if (nano(request) > nano(limit))
      messages['requests'] = `${prefix} less than or equal to ${name} limit of ${limit}`;
  }
  const names = Object.keys({ ...requests, ...limits });
  if (names.some(isHugePages) && !names.includes('cpu') && !names.includes('memory'))
    messages[''] = 'Forbidden: huge pages require a request or limit for cpu or memory';
  return messages;
}

export const containerResourceRules: Rule<PodResources> = [
  amountsRule,
  { claims: unique('name', 'request'), 'claims[]': { 'name!': anyValue, request: dnsLabel } },
];

function podLevelRule(spec: PodSpec): Messages {
  if (!spec.resources) return {};
  if (spec.os?.name === 'windows') return { resources: 'Forbidden: may not be set for a windows pod' };
  return {
    'resources.claims':
      spec.resources.claims && 'Forbidden: claims may not be set for Resources at pod-level',
    ...taskLevelRule(spec),
  };
}

function claimUseRule(spec: PodSpec): Messages {
  const known = new Set(spec.resourceClaims?.map(({ name }) => name));
  return Object.fromEntries(
    containersOf(spec).flatMap(({ container, field }) =>
      (container.resources.claims ?? []).map(({ name }, index) => [
        `${field}.resources.claims[${index}]`,
        !!name && !known.has(name) && `Not found: ${JSON.stringify(name)} in spec.resourceClaims`,
      ]),
    ),
  );
}

/** The rules for the resources and the resource claims of a pod spec. */
export const podResourceRules: Rule<PodFields> = [
  {
    resources: amountsRule,
    overhead: (limits: ResourceList) => amountsRule({ limits }),
    resourceClaims: unique('name'),
    'resourceClaims[]': [
      { 'name!': dnsLabel, resourceClaimName: dnsSubdomain, resourceClaimTemplateName: dnsSubdomain },
      exactlyOne('resourceClaimName', 'resourceClaimTemplateName'),
    ],
  },
  podLevelRule,
  claimUseRule,
];
