/** The fields of a task that a runtime with its own kernel cannot honour. Pure functions. */
import type { Cause } from '../../meta/api-error.ts';
import { resourceAmounts } from '../../meta/quantity.ts';
import { forbidden } from '../causes.ts';
import { wholeGpus } from '../nodes/gpus.ts';
import { gpuMilli } from './devices.ts';
import type { Container } from './task-container.ts';
import type { TaskSpec } from './task-schema.ts';

/** A field's path below its owner, whether the spec uses it, and why the runtime cannot honour it. */
export type Restriction = [field: string, isUsed: unknown, reason: string];

/** A runtime that runs all containers of a task on a kernel of their own. */
export interface Sandbox {
  /** Recognizes the runtime by the handler's name, because the API server cannot inspect a node's programs. */
  serves(handler: string | undefined): boolean;
  /** Completes "not supported …" in errors. */
  place: string;
  /** The runtime's restrictions, beyond those that all sandboxes have. */
  taskRestrictions(spec: TaskSpec): Restriction[];
  containerRestrictions(container: Container): Restriction[];
  /** Returns warnings about settings that work differently in the sandbox. */
  warnings(spec: TaskSpec, path: string): string[];
  /** Returns the size to which the node must limit an emptyDir with `medium: Memory`, if the runtime needs one. */
  memoryVolumeBytes?(spec: TaskSpec, name: string): number | undefined;
  /** Returns why the sandbox of a running task cannot follow a change of resources. */
  resizeProblem?(next: TaskSpec, old: TaskSpec): string | undefined;
}

export const noHostAccess = 'the sandbox has no access to the node';

export function sandboxCauses(sandbox: Sandbox, spec: TaskSpec, path: string): Cause[] {
  const ofContainers = (['initContainers', 'containers', 'ephemeralContainers'] as const).flatMap((list) =>
    (spec[list] ?? []).flatMap((container, index) =>
      causesOf(sandbox, containerRestrictions(sandbox, container), `${path}.${list}[${index}]`),
    ),
  );
  return [...causesOf(sandbox, taskRestrictions(sandbox, spec), path), ...ofContainers];
}

/** Returns why the sandbox cannot run one container of a task. */
export function sandboxProblemOf(sandbox: Sandbox, task: TaskSpec, container: Container): string | undefined {
  // An unset `hostNetwork` means true, and the sandbox would then take over the node's network interface.
  const restrictions = [
    ...taskRestrictions(sandbox, { hostNetwork: true, ...task }),
    ...containerRestrictions(sandbox, container),
  ];
  return causesOf(sandbox, restrictions, 'spec')[0]?.message;
}

function causesOf({ place }: Sandbox, restrictions: readonly Restriction[], path: string): Cause[] {
  return restrictions.flatMap(([field, isUsed, reason]) =>
    isUsed ? [forbidden(`${path}.${field}`, `not supported ${place}: ${reason}`)] : [],
  );
}

function taskRestrictions(sandbox: Sandbox, spec: TaskSpec): Restriction[] {
  return [
    ['hostNetwork', spec.hostNetwork, 'the sandbox needs its own network; use a Service or a hostPort'],
    ['hostPID', spec.hostPID, noHostAccess],
    ['hostIPC', spec.hostIPC, noHostAccess],
    ...sandbox.taskRestrictions(spec),
  ];
}

function containerRestrictions(
  sandbox: Sandbox,
  container: Container & { targetContainerName?: string },
): Restriction[] {
  const {
    image,
    resources,
    volumeMounts = [],
    lifecycle,
    startupProbe,
    livenessProbe,
    readinessProbe,
  } = container;
  const amounts = resourceAmounts({ ...resources?.requests, ...resources?.limits });
  const hooks = { 'lifecycle.postStart': lifecycle?.postStart, 'lifecycle.preStop': lifecycle?.preStop };
  return [
    ['image', !image, "a container without an image uses the node's files; set an image"],
    ['resources', wholeGpus(amounts) || amounts[gpuMilli], 'the sandbox cannot use the GPUs of the node'],
    ...sandbox.containerRestrictions(container),
    ['targetContainerName', container.targetContainerName, 'set shareProcessNamespace on the task instead'],
    ...volumeMounts.map(
      ({ mountPropagation = 'None' }, index): Restriction => [
        `volumeMounts[${index}].mountPropagation`,
        mountPropagation !== 'None',
        noHostAccess,
      ],
    ),
    ...Object.entries({ startupProbe, livenessProbe, readinessProbe, ...hooks }).map(
      ([field, action]): Restriction => [
        field,
        action?.httpGet?.host || action?.tcpSocket?.host,
        'the agent cannot connect from inside the sandbox; remove host, or use exec',
      ],
    ),
  ];
}
