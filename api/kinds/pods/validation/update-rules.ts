/** Kubernetes' rules for changes of a stored Pod and of its status. */
import { copyJson, sameJson } from '../../../../lib/json.ts';
import { type Cause, causeIf } from '../../../meta/api-error.ts';
import { forbidden } from '../../causes.ts';
import { changedFields, type Rule, rules } from '../../field-rules.ts';
import { gatedPlacementCauses, withoutGatedPlacement } from '../../tasks/gated-placement.ts';
import { immutableSpec } from '../../tasks/task-changes.ts';
import { addedGateCauses, type Toleration } from '../../tasks/task-spec.ts';
import {
  atLeast,
  between,
  dnsSubdomain,
  ipAddress,
  onePerFamily,
  qualifiedName,
  unique,
} from '../../value-rules.ts';
import { containersOf } from '../pod-containers.ts';
import { addTaskDefaults } from '../pod-defaults.ts';
import type { Pod, PodSpec } from '../pod-types.ts';
import { withoutPodViewDefaults } from '../pod-view.ts';

export function specChangeCauses(written: PodSpec, stored: PodSpec): Cause[] {
  const [spec, old] = [comparable(written), comparable(stored)];
  ignoreDefaultPullPolicies(spec, old);
  const fixed = (one: PodSpec): unknown => immutableSpec(withoutGatedPlacement(one, old));
  const causes = [
    ...deadlineCauses(spec, old),
    ...tolerationCauses(spec, old),
    ...addedGateCauses(spec, old),
    ...gatedPlacementCauses(spec, old),
  ];
  if (sameJson(fixed(spec), fixed(old))) return causes;
  const message =
    'pod updates may not change fields other than `spec.containers[*].image`, `spec.initContainers[*].image`, `spec.activeDeadlineSeconds`, `spec.tolerations` and `spec.schedulingGates`';
  return [{ field: 'spec', message, reason: 'FieldValueForbidden' }, ...causes];
}

/** Returns the spec without differences in defaults, which depend on who created the Pod. */
function comparable(spec: PodSpec): PodSpec {
  const copy = copyJson(withoutPodViewDefaults(spec));
  addTaskDefaults(copy);
  return copy;
}

/** A container keeps the policy IfNotPresent if it gets the tag `latest`, for which that is not the default. */
function ignoreDefaultPullPolicies(spec: PodSpec, old: PodSpec): void {
  const stored = new Map(containersOf(old).map(({ container, field }) => [field, container]));
  for (const { container, field } of containersOf(spec)) {
    const before = stored.get(field);
    const wasDefault = before?.image !== container.image && before?.imagePullPolicy === undefined;
    if (wasDefault && container.imagePullPolicy === 'IfNotPresent') delete container.imagePullPolicy;
  }
}

function deadlineCauses({ activeDeadlineSeconds: seconds }: PodSpec, old: PodSpec): Cause[] {
  const before = old.activeDeadlineSeconds;
  if (before === undefined || (seconds !== undefined && seconds <= before)) return [];
  return [{ field: 'spec.activeDeadlineSeconds', message: `may only be lowered from ${before}` }];
}

function tolerationCauses({ tolerations = [] }: PodSpec, old: PodSpec): Cause[] {
  const keyOf = ({ key, operator, value, effect }: Toleration): string =>
    [key, operator, value, effect].join();
  const kept = new Set(tolerations.map(keyOf));
  return (old.tolerations ?? []).every((one) => kept.has(keyOf(one)))
    ? []
    : [forbidden('spec.tolerations', 'existing toleration can not be modified except its tolerationSeconds')];
}

const id = between(0, 2 ** 31 - 1);
const containerStatus: Rule<{
  name: string;
  user: { linux: { uid: number; gid: number; supplementalGroups: number[] } };
}> = { user: { linux: { uid: id, gid: id, 'supplementalGroups[]': id } } };

const statusCauses = rules<
  Pod['status'] & { podIPs: { ip: string }[]; resourceClaimStatuses: { resourceClaimName: string }[] }
>({
  'containerStatuses[]': containerStatus,
  'initContainerStatuses[]': containerStatus,
  'ephemeralContainerStatuses[]': containerStatus,
  resourceClaimStatuses: [unique('name'), { '[]': { resourceClaimName: dnsSubdomain } }],
  podIP: ipAddress,
  'podIPs[]': { 'ip!': ipAddress },
  'hostIPs[]': { 'ip!': ipAddress },
  observedGeneration: atLeast(0),
  nominatedNodeName: dnsSubdomain,
  'conditions[]': { type: qualifiedName, observedGeneration: atLeast(0) },
});

type Addresses = Partial<Record<'podIPs' | 'hostIPs', { ip?: string }[]>> & { hostIP?: string };

const addressCauses = rules(({ podIPs = [], hostIP, hostIPs = [] }: Addresses) => ({
  podIPs: onePerFamily(podIPs.map(({ ip = '' }) => ip)),
  hostIPs: onePerFamily(hostIPs.map(({ ip = '' }) => ip)),
  'hostIPs[0].ip': hostIPs.length > 0 && hostIPs[0]!.ip !== hostIP && 'must be equal to hostIP',
}));

function unknownClaimCauses({ spec, status }: Pod): Cause[] {
  const known = new Set((spec as PodSpec).resourceClaims?.map(({ name }) => name));
  const { resourceClaimStatuses = [] } = status as { resourceClaimStatuses?: { name?: string }[] };
  return resourceClaimStatuses.flatMap(({ name = '' }, at) =>
    causeIf(
      `status.resourceClaimStatuses[${at}].name`,
      !known.has(name) && 'must name an entry of spec.resourceClaims',
    ),
  );
}

export function statusChangeCauses(pod: Pod, old: Pod): Cause[] {
  // As in Kubernetes, an update may omit the class.
  if (old.status.qosClass) pod.status.qosClass ??= old.status.qosClass;
  return [
    ...(old.status.qosClass ? changedFields(pod, old, ['status.qosClass']) : []),
    ...statusCauses(pod.status, 'status'),
    ...addressCauses(pod.status, 'status'),
    ...unknownClaimCauses(pod),
  ];
}
