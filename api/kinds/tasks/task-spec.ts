/**
 * What a task runs, in Kubernetes' PodSpec field names. Shared by Task and by Job's template, where the
 * fields that place one task (nodeName, job, index, attempt) are absent.
 */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { labelValueError, qualifiedNameError } from '../../meta/names.ts';
import { defaultScheduler } from '../names.ts';
import {
  atomic,
  choice,
  closedObject,
  count,
  flag,
  list,
  oneOf,
  optional,
  stringMap,
  text,
  withDefault,
} from '../shapes.ts';
import { bandwidthCauses } from './bandwidth.ts';
import { gpuMilli, wholeDevice } from './devices.ts';
import { taskSecurityShape, validateTaskSecurity } from './security-context.ts';
import { type Affinity, affinityShape, type NodeSelectorTerm, validateAffinity } from './task-affinity.ts';
import {
  type Container,
  type ContainerPort,
  containerShape,
  duplicates,
  type InitContainer,
  initContainerShape,
  validateContainer,
  validateInitContainer,
} from './task-container.ts';
import type { ResourceFieldRef } from './task-downward.ts';
import { taskNameFields, validateTaskNames } from './task-names.ts';
import { areSamePort, hostPortKey, isNodePort, taskRequests, wantsAnyPort } from './task-request.ts';
import { validateContainerFiles, validateVolumes, volumeShape } from './task-volumes.ts';
import { type SpreadConstraint, spreadConstraintsShape, validateSpread } from './topology-spread.ts';

export {
  type Affinity,
  type Container,
  type ContainerPort,
  containerShape,
  hostPortKey,
  type InitContainer,
  type NodeSelectorTerm,
  type SpreadConstraint,
};

const tolerationShape = closedObject(
  {
    key: optional(text('Taint key; absent with operator Exists tolerates everything.')),
    operator: withDefault(oneOf(['Equal', 'Exists'], 'Exists ignores the value.'), 'Equal'),
    value: optional(text('Taint value.')),
    effect: optional(
      oneOf(['NoSchedule', 'PreferNoSchedule', 'NoExecute'], 'Taint effect; absent matches all.'),
    ),
    tolerationSeconds: optional(count('How long a NoExecute taint is tolerated.')),
  },
  { description: 'A taint the task may live with.' },
);

/** The fields a Job's template may set. */
export const templateSpecFields = {
  containers: list(containerShape, "What runs; they share the task's life and network.", {
    minItems: 1,
    maxItems: 50,
    mapKeys: ['name'],
  }),
  initContainers: optional(
    list(initContainerShape, 'Run before the others, one after another, each to its success.', {
      maxItems: 50,
      mapKeys: ['name'],
    }),
  ),
  securityContext: optional(taskSecurityShape),
  hostUsers: optional(
    choice(
      "Whether user ids are the node's. Default: not for containers from images, where the node can do it.",
    ),
  ),
  shareProcessNamespace: optional(
    flag(
      "Whether its containers see each other's processes. They live in the namespace of the first, so that all are restarted when that one ends. Default: false.",
    ),
  ),
  imagePullSecrets: optional(
    list(
      closedObject({
        name: withDefault(text('Secret of type kubernetes.io/dockerconfigjson, in the same namespace.'), ''),
      }),
      'Logins for the registries the images come from.',
      { maxItems: 20, mapKeys: ['name'] },
    ),
  ),
  serviceAccountName: optional(text('ServiceAccount its programs are at the API, in the same namespace.')),
  automountServiceAccountToken: optional(
    choice('Whether its containers find a token of that account. Default: true, with a serviceAccountName.'),
  ),
  volumes: optional(list(volumeShape, 'Files containers may mount.', { maxItems: 100, mapKeys: ['name'] })),
  restartPolicy: optional(
    oneOf(
      ['Always', 'OnFailure', 'Never'],
      'When the agent starts an ended container again. Default: Always in a Service, Never in a Batch job.',
    ),
  ),
  terminationGracePeriodSeconds: withDefault(
    count('Seconds between the stop signal and the kill.', { maximum: 86400 }),
    30,
  ),
  nodeSelector: optional(atomic(stringMap('Labels a node must have.'))),
  affinity: optional(affinityShape),
  topologySpreadConstraints: optional(spreadConstraintsShape),
  tolerations: optional(list(tolerationShape, 'Taints the task may live with.')),
  schedulingGates: optional(
    list(
      closedObject({ name: text('Name of the gate, as of a label.', { minLength: 1 }) }),
      'What has to happen before the task is placed: whoever set a gate removes it.',
      { maxItems: 100, mapKeys: ['name'] },
    ),
  ),
  priorityClassName: optional(
    text('PriorityClass of the task: monitoring, production, batch, best-effort or one of your own.'),
  ),
  lentRoom: optional(
    oneOf(
      ['Allowed', 'Never'],
      'Whether a task of the bands batch and best-effort may use cpu and memory that others reserve and do not use. There it ends when they want them back. Default: Allowed for tasks of jobs, which are started again, otherwise Never.',
    ),
  ),
  activeDeadlineSeconds: optional(
    count('Seconds after which a task that still runs is ended, and has failed.', { minimum: 1 }),
  ),
  readinessGates: optional(
    list(
      closedObject({ conditionType: text('Its type.', { minLength: 1 }) }),
      'Further conditions, set by others, that must hold for a task to be ready.',
      { maxItems: 100 },
    ),
  ),
  schedulerName: withDefault(text('Which scheduler places the task.'), defaultScheduler),
  hostNetwork: optional(
    choice(
      'true: the task shares the address and the ports of its node. false: it has a network and an address of its own. Default: true, unless the namespace forbids host networking.',
    ),
  ),
  ...taskNameFields,
};

export const templateSpecShape = closedObject(templateSpecFields, {
  description: 'What a task of the job runs.',
});

export type TemplateSpec = Static<typeof templateSpecShape>;
export type Toleration = Static<typeof tolerationShape>;

/** Fills in what depends on other fields: requests default to limits. */
export function defaultTemplateSpec(spec: TemplateSpec): void {
  for (const container of [...spec.containers, ...(spec.initContainers ?? [])]) {
    const { requests, limits } = container.resources;
    if (limits) container.resources.requests = { ...schedulable(limits), ...requests };
  }
  // `emptyDir:` without braces.
  for (const volume of spec.volumes ?? [])
    if (Object.keys(volume).every((field) => field === 'name')) volume.emptyDir = {};
  // Kubernetes writes 0 where none is said.
  for (const ref of resourceFieldRefs(spec)) if (ref.divisor === '0') delete ref.divisor;
}

function resourceFieldRefs({
  containers,
  initContainers = [],
  volumes = [],
}: TemplateSpec): ResourceFieldRef[] {
  const variables = [...containers, ...initContainers].flatMap(({ env = [] }) =>
    env.map(({ valueFrom }) => valueFrom),
  );
  const files = volumes
    .flatMap(({ downwardAPI, projected }) => [
      downwardAPI,
      ...(projected?.sources ?? []).map((source) => source.downwardAPI),
    ])
    .flatMap((source) => source?.items ?? []);
  return [...variables, ...files].flatMap((source) => source?.resourceFieldRef ?? []);
}

/** `pids` is a limit of the kernel, not something a scheduler sets aside. */
function schedulable(limits: Record<string, string>): Record<string, string> {
  const { pids: _pids, ...rest } = limits;
  return rest;
}

type Gated = Pick<TemplateSpec, 'schedulingGates'>;

/** Of a change: gates may go, and none may come. */
export function addedGateCauses(
  { schedulingGates = [] }: Gated,
  { schedulingGates: before = [] }: Gated,
): Cause[] {
  return schedulingGates.flatMap(({ name }, at) =>
    before.some((gate) => gate.name === name)
      ? []
      : [
          {
            field: `spec.schedulingGates[${at}]`,
            message: 'a gate can be removed, and none be added',
            reason: 'FieldValueForbidden' as const,
          },
        ],
  );
}

/** Rules between the fields of a template; `path` is where it stands in the object. */
export function validateTemplateSpec(spec: TemplateSpec, path: string): Cause[] {
  const inits = spec.initContainers ?? [];
  return [
    ...duplicates(
      spec.containers.map(({ name }) => name),
      `${path}.containers`,
      'name',
    ),
    ...initNameClashes(spec, path),
    ...inits.flatMap((container, index) =>
      validateInitContainer(container, `${path}.initContainers[${index}]`),
    ),
    ...spec.containers.flatMap((container, index) =>
      validateContainer(container, `${path}.containers[${index}]`),
    ),
    ...validateTaskSecurity(spec.securityContext ?? {}, `${path}.securityContext`),
    ...validateFiles(spec, path),
    ...validateTaskNames(spec, path),
    ...hostPortClashes(spec, path),
    ...validateTolerations(spec, path),
    ...validateNodeSelector(spec, path),
    ...validateDevices(spec, path),
    ...bandwidthCauses(spec, path),
    ...validateAffinity(spec.affinity, `${path}.affinity`),
    ...validateSpread(spec.topologySpreadConstraints, `${path}.topologySpreadConstraints`),
  ];
}

function validateFiles(spec: TemplateSpec, path: string): Cause[] {
  const { volumes = [], containers, initContainers = [] } = spec;
  const of = (list: readonly Container[], field: string): Cause[] =>
    list.flatMap((container, index) =>
      validateContainerFiles(container, volumes, `${path}.${field}[${index}]`),
    );
  return [
    ...validateVolumes(volumes, `${path}.volumes`),
    ...of(initContainers, 'initContainers'),
    ...of(containers, 'containers'),
  ];
}

/** Statuses and logs are found by a container's name: it is one's own among all. */
function initNameClashes({ containers, initContainers = [] }: TemplateSpec, path: string): Cause[] {
  const taken = new Set(containers.map(({ name }) => name));
  return initContainers.flatMap(({ name }, index): Cause[] => {
    const isTaken = taken.has(name);
    taken.add(name);
    const field = `${path}.initContainers[${index}].name`;
    return isTaken ? [{ field, message: `Duplicate value: ${JSON.stringify(name)}` }] : [];
  });
}

/** Two containers on the same node port can never both have it. One may give its port two names. */
function hostPortClashes(spec: TemplateSpec, path: string): Cause[] {
  const taken: { key: string; by: Container }[] = [];
  return spec.containers.flatMap((container, c) =>
    (container.ports ?? []).flatMap((port, p): Cause[] => {
      if (wantsAnyPort(port) || !isNodePort(port, spec)) return [];
      const key = hostPortKey(port);
      const isTaken = taken.some(
        (other) => areSamePort(key, other.key) && (other.by !== container || port.hostPort !== undefined),
      );
      taken.push({ key, by: container });
      const field = `${path}.containers[${c}].ports[${p}]`;
      return isTaken ? [{ field, message: `port ${key} is used twice in this task` }] : [];
    }),
  );
}

function validateTolerations(spec: TemplateSpec, path: string): Cause[] {
  return (spec.tolerations ?? []).flatMap((toleration, index): Cause[] => {
    const field = `${path}.tolerations[${index}]`;
    if (toleration.operator === 'Exists' && toleration.value)
      return [{ field: `${field}.value`, message: 'must be empty when operator is Exists' }];
    if (toleration.key === undefined && toleration.operator !== 'Exists')
      return [{ field: `${field}.operator`, message: 'must be Exists when key is absent' }];
    return [];
  });
}

/** Of several devices only whole ones. */
function validateDevices(spec: TemplateSpec, path: string): Cause[] {
  const milli = taskRequests(spec)[gpuMilli] ?? 0;
  if (milli <= wholeDevice || milli % wholeDevice === 0) return [];
  const message = `${gpuMilli} of all containers is ${milli}: more than ${wholeDevice} must be a multiple of it`;
  return [{ field: `${path}.containers`, message }];
}

function validateNodeSelector(spec: TemplateSpec, path: string): Cause[] {
  return Object.entries(spec.nodeSelector ?? {}).flatMap(([key, value]): Cause[] => {
    const problem = qualifiedNameError(key) ?? labelValueError(value);
    return problem ? [{ field: `${path}.nodeSelector[${key}]`, message: problem }] : [];
  });
}
