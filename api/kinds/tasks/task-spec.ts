/**
 * Schema, defaults and validation for the spec fields shared by Task and the Job template, with the field
 * names of the Kubernetes PodSpec. Fields specific to one task (nodeName, job, index and attempt) are not
 * included.
 */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { isQuantity } from '../../meta/quantity.ts';
import { unsupported } from '../causes.ts';
import { rules } from '../field-rules.ts';
import { defaultScheduler } from '../names.ts';
import {
  atomic,
  atomicObject,
  choice,
  closedObject,
  count,
  describedObject,
  flag,
  list,
  oneOf,
  optional,
  quantities,
  stringMap,
  text,
  withDefault,
} from '../shapes.ts';
import { labels } from '../value-rules.ts';
import { bandwidthCauses } from './bandwidth.ts';
import { gpuMilli, wholeDevice } from './devices.ts';
import { validateHostAccess, validateMountModes } from './host-access.ts';
import { resourceFieldRefs } from './resource-field-refs.ts';
import { seccompRules, taskSecurityShape } from './security-context.ts';
import { type Affinity, affinityShape, type NodeSelectorTerm, taskAffinityRules } from './task-affinity.ts';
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
import { taskNameFields, validateTaskNames } from './task-dns.ts';
import { validateEnvironment } from './task-environment.ts';
import {
  containerTotals,
  hostPortKey,
  isNodePort,
  requestsDynamicPort,
  requestsWithDefaults,
  withoutAddress,
} from './task-request.ts';
import { validateTaskResources } from './task-resource-rules.ts';
import { validateVolumeMounts } from './task-volume-mounts.ts';
import { validateVolumes, volumeShape } from './task-volumes.ts';
import { type SpreadConstraint, spreadConstraintsShape, spreadRules } from './topology-spread.ts';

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

const tolerationShape = describedObject('Allows the task to run on nodes that have a matching taint.', {
  key: optional(
    text(
      'The taint key that the toleration applies to. If unset with the operator Exists, all taints are tolerated.',
    ),
  ),
  operator: withDefault(
    oneOf(
      ['Equal', 'Exists'],
      'Equal matches taints with the given value. Exists matches taints with any value.',
    ),
    'Equal',
  ),
  value: optional(text('The taint value that the toleration matches.')),
  effect: optional(
    oneOf(
      ['NoSchedule', 'PreferNoSchedule', 'NoExecute'],
      'The taint effect that the toleration matches. If unset, all effects match.',
    ),
  ),
  tolerationSeconds: optional(
    count('The number of seconds for which a NoExecute taint is tolerated before the task is evicted.'),
  ),
});

/** The spec fields that a Job's template may set. */
export const templateSpecFields = {
  containers: list(
    containerShape,
    "The containers of the task. They share the task's lifecycle and network.",
    {
      minItems: 1,
      maxItems: 50,
      mapKeys: ['name'],
    },
  ),
  initContainers: optional(
    list(
      initContainerShape,
      'Containers that run in order before the regular containers. Each must succeed before the next one starts.',
      {
        maxItems: 50,
        mapKeys: ['name'],
      },
    ),
  ),
  resources: optional(
    describedObject(
      'The requests and limits that all containers of the task share: cpu, memory or huge pages. Kubernetes calls them Pod-level resources. They cannot be resized in place.',
      {
        requests: optional(
          quantities(
            "The resources that the scheduler allocates for the task, instead of the total of its containers' requests. Must be at least that total. If the task has limits, defaults to that total, or to the limit of a resource that no container requests.",
          ),
        ),
        limits: optional(
          quantities(
            "The maximum resources that all containers may use together. A container's own limit must not be higher.",
          ),
        ),
      },
    ),
  ),
  securityContext: optional(taskSecurityShape),
  hostUsers: optional(
    choice(
      "Whether the containers use the node's user namespace. If unset, containers that run an image get their own user namespace on nodes that support it, unless they need access to the node, such as hostPID or a hostPath volume.",
    ),
  ),
  hostPID: optional(
    flag("If true, the containers use the node's PID namespace. Requires a privileged namespace."),
  ),
  hostIPC: optional(
    flag("If true, the containers use the node's IPC namespace. Requires a privileged namespace."),
  ),
  shareProcessNamespace: optional(
    flag(
      "If true, the containers can see each other's processes. They share the PID namespace of the first container, so all of them are restarted when it exits. Defaults to false.",
    ),
  ),
  imagePullSecrets: optional(
    list(
      atomicObject({
        name: withDefault(
          text('The name of a Secret of type kubernetes.io/dockerconfigjson in the same namespace.'),
          '',
        ),
      }),
      "Secrets with the registry credentials for pulling the task's images.",
      { maxItems: 20, mapKeys: ['name'] },
    ),
  ),
  serviceAccountName: optional(
    text('The ServiceAccount, in the same namespace, that the task uses to authenticate to the API server.'),
  ),
  automountServiceAccountToken: optional(
    choice(
      'Whether a service account token is mounted into the containers. Defaults to true, unless the ServiceAccount disables it. If serviceAccountName is unset, no token is mounted.',
    ),
  ),
  volumes: optional(
    list(volumeShape, "The volumes that the task's containers can mount.", {
      maxItems: 100,
      mapKeys: ['name'],
    }),
  ),
  restartPolicy: optional(
    oneOf(
      ['Always', 'OnFailure', 'Never'],
      'The policy for restarting a container that has exited. Defaults to Never in a job of type Batch, and to Always in other jobs.',
    ),
  ),
  terminationGracePeriodSeconds: withDefault(
    count('The number of seconds between the stop signal and SIGKILL.'),
    30,
  ),
  nodeSelector: optional(
    atomic(stringMap('The labels that a node must have for the task to be scheduled on it.')),
  ),
  affinity: optional(affinityShape),
  topologySpreadConstraints: optional(spreadConstraintsShape),
  tolerations: optional(list(tolerationShape, 'The node taints that the task tolerates.')),
  schedulingGates: optional(
    list(
      closedObject({ name: text('The name of the gate, in the format of a label key.', { minLength: 1 }) }),
      'Gates that block scheduling. The task is not scheduled until each gate has been removed by the controller or user that added it.',
      { maxItems: 100, mapKeys: ['name'] },
    ),
  ),
  priorityClassName: optional(
    text('The PriorityClass of the task: monitoring, production, batch, best-effort or a custom class.'),
  ),
  runtimeClassName: optional(
    text(
      'The RuntimeClass that selects the container runtime, such as gVisor. Defaults to the class that the namespace requires, if any.',
    ),
  ),
  overhead: optional(
    quantities(
      "The resources that the runtime needs in addition to the containers' requests. The API server copies them from the RuntimeClass into each task. Only the template of a job in a queue must repeat them.",
    ),
  ),
  preemptionPolicy: optional(
    oneOf(
      ['PreemptLowerPriority', 'Never'],
      'If Never, the task preempts no other task. A task whose PriorityClass has the policy Never does not either.',
    ),
  ),
  lentRoom: optional(
    oneOf(
      ['Allowed', 'Never'],
      'Whether a task in the batch or best-effort priority band may run on reclaimed resources: cpu and memory that other tasks request but do not use. The task is evicted if those tasks need the resources back. Defaults to Allowed for the tasks of a Batch job, which replaces evicted tasks. Defaults to Never for services and for tasks without a job.',
    ),
  ),
  activeDeadlineSeconds: optional(
    count('The number of seconds that the task may run before it is terminated and marked as failed.', {
      minimum: 1,
    }),
  ),
  readinessGates: optional(
    list(
      closedObject({
        conditionType: text(
          "The type of the condition in the task's status that must be True for the task to be ready.",
          { minLength: 1 },
        ),
      }),
      'Additional conditions, set by external controllers, that must be True for the task to be ready.',
      { maxItems: 100 },
    ),
  ),
  schedulerName: withDefault(text('The name of the scheduler that schedules the task.'), defaultScheduler),
  hostNetwork: optional(
    choice(
      "If true, the task shares its node's IP address and ports. If false, it has its own network namespace and IP address. Defaults to true, unless the namespace forbids host networking or the task runs under gVisor or in a virtual machine.",
    ),
  ),
  offline: optional(
    flag(
      'If true, the task has no network access: it has only a loopback interface. Requires hostNetwork: false.',
    ),
  ),
  ...taskNameFields,
};

export const templateSpecShape = describedObject("The spec of each of the job's tasks.", templateSpecFields);

export type TemplateSpec = Static<typeof templateSpecShape>;
export type Toleration = Static<typeof tolerationShape>;

/**
 * Applies the defaults that depend on other fields, such as requests that default to limits. Mutates `spec`.
 */
export function defaultTemplateSpec(spec: TemplateSpec): void {
  for (const container of [...spec.containers, ...(spec.initContainers ?? [])]) {
    const { requests, limits } = container.resources;
    if (limits) container.resources.requests = requestsWithDefaults({ limits, requests });
  }
  // Treat a volume that has only a name as an emptyDir. YAML that has `emptyDir:` instead of `emptyDir: {}`
  // produces such a volume.
  for (const volume of spec.volumes ?? [])
    if (Object.keys(volume).every((field) => field === 'name')) volume.emptyDir = {};
  // Kubernetes serializes an unset `resourceFieldRef.divisor` as 0, so treat 0 as unset.
  for (const ref of resourceFieldRefs(spec)) if (ref.divisor === '0') delete ref.divisor;
}

type Gated = Pick<TemplateSpec, 'schedulingGates'>;

/** Rejects an update that adds a scheduling gate. Gates can only be removed. */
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
            message: 'scheduling gates can only be removed, not added, after the task is created',
            reason: 'FieldValueForbidden' as const,
          },
        ],
  );
}

/**
 * Validates a task spec or template beyond its schema. `path` is the field path of the spec in its object.
 */
export const validateTemplateSpec: (spec: TemplateSpec, path: string) => Cause[] = rules<TemplateSpec>([
  nameClashes,
  { 'initContainers[]': validateInitContainer, 'containers[]': validateContainer },
  validateTaskResources,
  { securityContext: seccompRules },
  validateHostAccess,
  validateFiles,
  validateTaskNames,
  hostPortClashes,
  validateTolerations,
  { nodeSelector: labels, overhead: validateOverhead },
  validateDevices,
  bandwidthCauses,
  { affinity: { podAffinity: taskAffinityRules, podAntiAffinity: taskAffinityRules } },
  { topologySpreadConstraints: [{ '[]': spreadRules }, spreadClashes] },
]);

function validateFiles(spec: TemplateSpec, path: string): Cause[] {
  const { volumes = [], containers, initContainers = [] } = spec;
  const of = (list: readonly Container[], field: string): Cause[] =>
    list.flatMap((container, index) => [
      ...validateVolumeMounts(container, volumes, `${path}.${field}[${index}]`),
      ...validateEnvironment(container, `${path}.${field}[${index}]`),
      ...validateMountModes(container, `${path}.${field}[${index}]`),
    ]);
  return [
    ...validateVolumes(volumes, `${path}.volumes`),
    ...of(initContainers, 'initContainers'),
    ...of(containers, 'containers'),
  ];
}

/**
 * Checks that init container names are unique across all containers, because statuses and logs are looked up
 * by container name.
 */
function nameClashes({ containers, initContainers = [] }: TemplateSpec, path: string): Cause[] {
  const { length } = containers;
  return duplicates(
    [...containers, ...initContainers].map(({ name }) => name),
    (at) => (at < length ? `${path}.containers[${at}].name` : `${path}.initContainers[${at - length}].name`),
  );
}

function spreadClashes(constraints: readonly SpreadConstraint[], path: string): Cause[] {
  const pairs = constraints.map((each) => `{${each.topologyKey}, ${each.whenUnsatisfiable}}`);
  return duplicates(pairs, (at) => `${path}[${at}]`);
}

/**
 * Rejects host ports that two containers both claim. A single container may list the same port twice under
 * different names.
 */
function hostPortClashes(spec: TemplateSpec, path: string): Cause[] {
  // `TCP/80@*` stands for the port on any single address.
  const firstUsers = new Map<string, Container>();
  return spec.containers.flatMap((container, c) =>
    (container.ports ?? []).flatMap((port, p): Cause[] => {
      if (requestsDynamicPort(port) || !isNodePort(port, spec)) return [];
      const key = hostPortKey(port);
      const bare = withoutAddress(key);
      const isTaken = [bare, key === bare ? `${bare}@*` : key]
        .map((other) => firstUsers.get(other))
        .some((user) => user && (user !== container || port.hostPort !== undefined));
      for (const used of key === bare ? [key] : [key, `${bare}@*`])
        if (!firstUsers.has(used)) firstUsers.set(used, container);
      const field = `${path}.containers[${c}].ports[${p}]`;
      return isTaken ? [{ field, message: `host port ${key} is used more than once in this task` }] : [];
    }),
  );
}

export function validateTolerations(spec: Pick<TemplateSpec, 'tolerations'>, path: string): Cause[] {
  return (spec.tolerations ?? []).flatMap((toleration, index): Cause[] => {
    const field = `${path}.tolerations[${index}]`;
    if (toleration.operator === 'Exists' && toleration.value)
      return [{ field: `${field}.value`, message: 'must be empty when operator is Exists' }];
    if (toleration.key === undefined && toleration.operator !== 'Exists')
      return [{ field: `${field}.operator`, message: 'must be Exists when key is not set' }];
    return [];
  });
}

/** Checks that a request for more than one GPU is for whole GPUs. */
function validateDevices(spec: TemplateSpec, path: string): Cause[] {
  const milli = containerTotals(spec, 'requests')[gpuMilli] ?? 0;
  if (milli <= wholeDevice || milli % wholeDevice === 0) return [];
  const message = `the containers request ${milli} ${gpuMilli} in total; a request above ${wholeDevice} must be a multiple of ${wholeDevice} (whole GPUs)`;
  return [{ field: `${path}.containers`, message }];
}

export function validateOverhead(overhead: TemplateSpec['overhead'], path: string): Cause[] {
  return Object.entries(overhead ?? {}).flatMap(([name, amount]): Cause[] => {
    const field = `${path}[${name}]`;
    if (!overheadResources.includes(name)) return [unsupported(field, name, overheadResources)];
    const isValid = isQuantity(String(amount)) && !String(amount).startsWith('-');
    return isValid ? [] : [{ field, message: `${JSON.stringify(amount)} must be a quantity of 0 or more` }];
  });
}

const overheadResources = ['cpu', 'memory', 'ephemeral-storage'];

export const validateNodeSelector = rules<TemplateSpec>({ nodeSelector: labels });
