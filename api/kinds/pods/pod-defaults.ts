/**
 * The defaults of a pod spec. Kubernetes and Gantry's tasks fill in different fields, although an unset field means
 * the same in both. Pods and pod templates have Kubernetes' defaults, and get those of tasks when they are
 * converted. The functions mutate their argument, and load no schema.
 */
import { sameJson } from '../../../lib/json.ts';
import type { LabelSelector } from '../../meta/label-selector.ts';
import type { ResourceList } from '../../meta/quantity.ts';
import { taints } from '../nodes/taints.ts';
import { defaultLegacySource } from '../protobuf/legacy-volume-rules.ts';
import { roundUpToMilli } from '../resource-rules.ts';
import { resourceFieldRefs } from '../tasks/resource-field-refs.ts';
import type { AffinityTerm } from '../tasks/task-affinity.ts';
import { requestsWithDefaults } from '../tasks/task-request.ts';
import { defaultTaskResources } from '../tasks/task-resources.ts';
import type { Toleration } from '../tasks/task-spec.ts';
import { containerDefaults } from './container-defaults.ts';
import { containersOf } from './pod-containers.ts';
import type { Pod, PodContainer, PodSpec } from './pod-types.ts';

/** Applies the defaults that every Pod and pod template has, whichever version of Gantry stored it. */
export function defaultPodSpec(spec: Pod['spec']): void {
  spec['dnsPolicy'] ??= 'ClusterFirst';
  spec['securityContext'] ??= {};
  spec.restartPolicy ??= 'Always';
  // serviceAccount is a deprecated alias of serviceAccountName. Keep the two in sync.
  const account = spec.serviceAccountName ?? spec['serviceAccount'];
  if (account !== undefined) Object.assign(spec, { serviceAccountName: account, serviceAccount: account });
  for (const volume of spec.volumes ?? [])
    if (Object.keys(volume).every((field) => field === 'name')) volume.emptyDir = {};
  // Kubernetes serializes an unset divisor as 0.
  for (const ref of resourceFieldRefs(spec)) if (ref.divisor === '0') delete ref.divisor;
}

/** Applies Kubernetes' other defaults, which the objects that earlier versions of Gantry stored may lack. */
export function addKubernetesDefaults(spec: PodSpec): void {
  for (const { container } of containersOf(spec)) {
    fill(container, containerDefaults(container));
    for (const { valueFrom } of container.env ?? []) fill(valueFrom?.fieldRef, { apiVersion: 'v1' });
    for (const grpc of grpcProbesOf(container)) grpc.service ??= '';
    roundAmounts(container.resources);
  }
  for (const volume of spec.volumes ?? []) {
    defaultLegacySource(volume);
    fill(volume.hostPath, { type: '' });
    for (const { downwardAPI } of [volume, ...(volume.projected?.sources ?? [])])
      for (const { fieldRef } of downwardAPI?.items ?? []) fill(fieldRef, { apiVersion: 'v1' });
    roundAmounts(volume.ephemeral?.volumeClaimTemplate.spec.resources);
  }
  roundAmounts(spec.resources);
  roundUpToMilli(spec.overhead);
}

/** Applies the defaults that Kubernetes gives a Pod, but not a template. */
export function addPodOnlyDefaults(spec: PodSpec): void {
  spec.enableServiceLinks ??= true;
  addDefaultRequests(spec);
  if (spec.hostNetwork)
    for (const { container } of containersOf(spec))
      for (const port of container.ports ?? []) port.hostPort ??= port.containerPort;
  defaultTaskResources(spec);
}

/** Sets each request that has only a limit to that limit. */
function addDefaultRequests(spec: PodSpec): void {
  for (const { resources } of [...spec.containers, ...(spec.initContainers ?? [])]) {
    if (resources?.limits) resources.requests = requestsWithDefaults(resources);
  }
}

/** Applies the defaults that the API server gives a task. */
export function addTaskDefaults(spec: PodSpec): void {
  addDefaultRequests(spec);
  for (const toleration of spec.tolerations ?? []) toleration.operator ??= 'Equal';
  for (const constraint of spec.topologySpreadConstraints ?? [])
    fill(constraint, { nodeAffinityPolicy: 'Honor', nodeTaintsPolicy: 'Ignore' });
  // In a task, an empty string means that the field is unset.
  for (const { container } of containersOf(spec))
    for (const grpc of grpcProbesOf(container)) if (grpc.service === '') delete grpc.service;
  for (const option of spec.dnsConfig?.options ?? []) if (option.value === '') delete option.value;
  for (const { csi } of spec.volumes ?? []) if (csi?.fsType === '') delete csi.fsType;
}

/** Lets a Pod stay on a failed node for five minutes, unless it has its own toleration for that. */
export function addDefaultTolerations(
  spec: PodSpec,
  applies: (added: Toleration) => boolean = () => true,
): void {
  for (const key of [taints.notReady, taints.unreachable]) {
    const { tolerations = [] } = spec;
    const added: Toleration = { key, operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 300 };
    const hasOwn = tolerations.some(
      (one) => (one.key ?? key) === key && (one.effect ?? 'NoExecute') === 'NoExecute',
    );
    if (!hasOwn && applies(added)) spec.tolerations = [...tolerations, added];
  }
}

type Selecting = Pick<AffinityTerm, 'labelSelector' | 'matchLabelKeys' | 'mismatchLabelKeys'>;

/** Adds the values that a new Pod has for `matchLabelKeys` and `mismatchLabelKeys` to the selectors. Idempotent. */
export function resolveLabelKeys(spec: PodSpec, labels: Readonly<Record<string, string>>): void {
  if (!spec.affinity && !spec.topologySpreadConstraints) return;
  const { podAffinity, podAntiAffinity } = spec.affinity ?? {};
  const terms: Selecting[] = [podAffinity, podAntiAffinity].flatMap((affinity) => [
    ...(affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
    ...(affinity?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map((one) => one.podAffinityTerm),
  ]);
  const add = (selector: LabelSelector, keys: string[], operator: 'In' | 'NotIn'): void => {
    for (const key of keys.filter((one) => Object.hasOwn(labels, one))) {
      const [known = [], added] = [selector.matchExpressions, { key, operator, values: [labels[key]!] }];
      if (!known.some((one) => sameJson(one, added))) selector.matchExpressions = [...known, added];
    }
  };
  for (const term of terms.concat(spec.topologySpreadConstraints ?? [])) {
    if (!term.labelSelector) continue;
    add(term.labelSelector, term.matchLabelKeys ?? [], 'In');
    add(term.labelSelector, term.mismatchLabelKeys ?? [], 'NotIn');
  }
}

function grpcProbesOf({ startupProbe, livenessProbe, readinessProbe }: PodContainer): { service?: string }[] {
  return [startupProbe?.grpc, livenessProbe?.grpc, readinessProbe?.grpc].filter((grpc) => !!grpc);
}

function fill(target: object | undefined, defaults: object): void {
  if (target)
    for (const [field, value] of Object.entries(defaults))
      (target as Record<string, unknown>)[field] ??= value;
}

export function roundAmounts(resources?: Partial<Record<'requests' | 'limits', ResourceList>>): void {
  roundUpToMilli(resources?.requests);
  roundUpToMilli(resources?.limits);
}

type ContainerAmounts = { allocatedResources?: ResourceList; resources?: Parameters<typeof roundAmounts>[0] };

export function roundStatusAmounts({ status }: Pod): void {
  const lists = [status.containerStatuses, status.initContainerStatuses, status.ephemeralContainerStatuses];
  for (const { allocatedResources, resources } of lists.flatMap((list) => list ?? []) as ContainerAmounts[]) {
    roundUpToMilli(allocatedResources);
    roundAmounts(resources);
  }
}
