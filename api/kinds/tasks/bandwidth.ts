/**
 * Network and disk bandwidth as resources. Requests are allocated on the node like any other resource. Limits
 * apply to each direction separately: ingress and egress, or reads and writes. This file imports no schema,
 * so that node agents can load it cheaply.
 */
import type { Cause } from '../../meta/api-error.ts';
import { isQuantity, parseQuantity, resourceAmounts, wholeUnits } from '../../meta/quantity.ts';
import type { Container, InitContainer } from './task-container.ts';
import { containerTotals, type NetworkChoice } from './task-request.ts';

/** The resource name for network bandwidth, in bits per second. */
export const networkBandwidth = 'gantry.dev/network-bandwidth';
/** The resource name for disk bandwidth, in bytes per second. */
export const diskBandwidth = 'gantry.dev/disk-bandwidth';

/**
 * The Kubernetes annotations that limit a Pod's network bandwidth, in bits per second. They do not reserve
 * any bandwidth.
 */
export const rateAnnotations = {
  ingress: 'kubernetes.io/ingress-bandwidth',
  egress: 'kubernetes.io/egress-bandwidth',
} as const;

/** A task's ingress and egress limits, in bits per second. An unset direction is unlimited. */
export type NetworkRates = Partial<Record<keyof typeof rateAnnotations, number>>;

/**
 * The range of bandwidth limits that Kubernetes accepts. A value outside it was probably given in the wrong
 * unit.
 */
const [minRate, maxRate] = ['1k', '1P'].map(wholeUnits) as [number, number];

interface BandwidthSpec extends NetworkChoice {
  containers: Container[];
  initContainers?: InitContainer[];
}

interface Limited {
  metadata: { annotations?: Record<string, string> };
  spec: BandwidthSpec;
}

/** Returns why `amount` is not a valid bandwidth limit, or undefined if it is valid. */
export function rateProblem(amount: string): string | undefined {
  if (!isQuantity(amount)) return 'must be a quantity, such as 10M';
  const rate = parseQuantity(amount).nano / 1_000_000_000n;
  return rate >= minRate && rate <= maxRate
    ? undefined
    : 'must be between 1k and 1P (bits per second for network, bytes per second for disk)';
}

/** Validates the network and disk bandwidth limits of all containers. */
export function bandwidthCauses({ containers, initContainers = [] }: BandwidthSpec, path: string): Cause[] {
  const causesOf = (list: readonly Container[], field: string): Cause[] =>
    list.flatMap(({ resources: { limits = {} } }, index) =>
      [networkBandwidth, diskBandwidth].flatMap((name): Cause[] => {
        const message = limits[name] === undefined ? undefined : rateProblem(limits[name]);
        return message === undefined
          ? []
          : [{ field: `${path}.${field}[${index}].resources.limits[${name}]`, message }];
      }),
    );
  return [...causesOf(containers, 'containers'), ...causesOf(initContainers, 'initContainers')];
}

/**
 * Returns a task's network limit for each direction. Containers share the task's interface, so their limits
 * are added up. A bandwidth annotation takes precedence if it is lower. Throws a BadRequest ApiError if an
 * annotation is not a valid quantity.
 */
export function networkRates({ metadata: { annotations = {} }, spec }: Limited): NetworkRates {
  const all = [...spec.containers, ...(spec.initContainers ?? [])];
  const isLimited = all.some(({ resources }) => resources.limits?.[networkBandwidth] !== undefined);
  const own = isLimited ? containerTotals(spec, 'limits')[networkBandwidth] : undefined;
  const rates: NetworkRates = {};
  for (const direction of ['ingress', 'egress'] as const) {
    const annotationValue = annotations[rateAnnotations[direction]];
    const given =
      annotationValue === undefined
        ? own
        : Math.min(wholeUnits(annotationValue), own ?? Number.POSITIVE_INFINITY);
    if (given !== undefined) rates[direction] = given;
  }
  return rates;
}

/**
 * Returns the container's disk limit in bytes per second, which applies to reads and writes separately.
 * Returns undefined if there is no limit.
 */
export function diskRate({ resources: { limits = {} } }: Pick<Container, 'resources'>): number | undefined {
  const amount = limits[diskBandwidth];
  return amount === undefined ? undefined : resourceAmounts({ [diskBandwidth]: amount })[diskBandwidth];
}

/** Warns about network bandwidth limits that cannot be enforced because the task uses host networking. */
export function bandwidthWarnings(
  { containers, hostNetwork = true }: Pick<BandwidthSpec, 'containers' | 'hostNetwork'>,
  path: string,
): string[] {
  if (!hostNetwork) return [];
  return containers.flatMap(({ resources }, index) =>
    resources.limits?.[networkBandwidth] === undefined
      ? []
      : [
          `${path}.containers[${index}].resources.limits[${networkBandwidth}]: the bandwidth is reserved but the limit is not enforced, because the task uses host networking; set hostNetwork: false to enforce it`,
        ],
  );
}

/**
 * Warns about bandwidth annotations that are invalid, or that cannot be enforced because the task uses host
 * networking.
 */
export function rateWarnings(
  annotations: Record<string, string> = {},
  path: string,
  { hostNetwork = true }: NetworkChoice,
): string[] {
  return Object.values(rateAnnotations).flatMap((name) => {
    const annotationValue = annotations[name];
    if (annotationValue === undefined) return [];
    const problem =
      rateProblem(annotationValue) ??
      (hostNetwork ? 'has no effect because the task uses host networking' : undefined);
    return problem === undefined ? [] : [`${path}.annotations[${name}]: ${problem}`];
  });
}
