/**
 * Says which tasks run in a virtual machine, how large that machine is, and which fields cannot take effect in it
 * (docs/design/0143). Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import { sum, sumBy } from '../../../lib/sum.ts';
import { formatBytes, type ResourceList, resourceAmounts } from '../../meta/quantity.ts';
import { noHostAccess, type Restriction, type Sandbox } from './sandbox-restrictions.ts';
import type { Container } from './task-container.ts';
import type { TaskSpec } from './task-schema.ts';
import type { Volume } from './task-volumes.ts';

/** The handler that uses KVM if the node has it. */
export const vmHandler = 'gantry-vm';
/** The handler that never uses KVM. */
export const emulatedVmHandler = 'gantry-vm-emulated';

export function isVirtualMachine(handler: string | undefined): boolean {
  return handler === vmHandler || handler === emulatedVmHandler;
}

/** The default overhead of a RuntimeClass. Its memory is also the minimum: QEMU, virtiofsd and the guest need it. */
export const vmOverhead = { cpu: '100m', memory: '256Mi' } as const satisfies ResourceList;

/** The memory of a container without a limit, unless it requests more. */
const defaultMemoryBytes = 2 ** 30;

/** The part of the task's memory that a volume with `medium: Memory` gets if it has no `sizeLimit`. */
const defaultVolumeShare = 0.1;

/** What a virtual machine offers to its containers. */
export interface MachineSize {
  cpus: number;
  memoryBytes: number;
  /** The size of the guest's /dev/shm, if that takes the place of a volume. */
  sharedMemoryBytes?: number;
}

/** The node holds the files of memory volumes, so the guest gets only the rest of the task's memory. */
export function machineSize(spec: TaskSpec): MachineSize {
  const memoryBytes = neededAmount(spec, 'memory');
  const shared = sharedMemoryVolume(spec);
  return {
    cpus: Math.max(1, Math.ceil(neededAmount(spec, 'cpu') / 1000)),
    memoryBytes: memoryBytes - sum([...volumeBytesOnNode(spec).values()]),
    ...(shared && { sharedMemoryBytes: sizeLimitOf(shared) || memoryBytes }),
  };
}

/** Returns the task's own limit, or else the amount that covers each set of containers that run at the same time. */
function neededAmount(spec: TaskSpec, resource: 'cpu' | 'memory'): number {
  const { containers, initContainers = [] } = spec;
  const amountOf = ({ resources }: Pick<TaskSpec, 'resources'>, least: number): number =>
    resourceAmounts(resources?.limits)[resource] ||
    Math.max(resourceAmounts(resources?.requests)[resource] ?? 0, least);
  const ofContainer = (container: Container): number =>
    amountOf(container, resource === 'memory' ? defaultMemoryBytes : 0);
  const sidecars = initContainers.filter(({ restartPolicy }) => restartPolicy === 'Always');
  const inits = initContainers.filter((init) => !sidecars.includes(init));
  const largestPhase = Math.max(sumBy(containers, ofContainer), ...inits.map(ofContainer));
  return amountOf(spec, largestPhase + sumBy(sidecars, ofContainer));
}

const isInMemory = ({ emptyDir }: Volume): boolean => emptyDir?.medium === 'Memory';
const sizeLimitOf = ({ emptyDir }: Volume): number =>
  resourceAmounts({ memory: emptyDir?.sizeLimit ?? '0' })['memory'] ?? 0;

/** Returns the memory volume that serves as /dev/shm and as nothing else, if no other volume is mounted there. */
function sharedMemoryVolume({ containers, initContainers = [], volumes = [] }: TaskSpec): Volume | undefined {
  const mounts = [...initContainers, ...containers].flatMap(({ volumeMounts = [] }) => volumeMounts);
  const isShm = ({ mountPath }: (typeof mounts)[number]): boolean => mountPath === '/dev/shm';
  const name = mounts.find(isShm)?.name;
  const isPlain = mounts.every((mount) =>
    mount.name === name
      ? isShm(mount) && !mount.readOnly && !mount.subPath && !mount.subPathExpr
      : !isShm(mount),
  );
  return isPlain ? volumes.find((volume) => volume.name === name && isInMemory(volume)) : undefined;
}

/** Returns the size of each memory volume that the node holds, by name. Such a volume outlives the machine. */
function volumeBytesOnNode(spec: TaskSpec): Map<string, number> {
  const shared = sharedMemoryVolume(spec);
  const defaultBytes = Math.ceil((neededAmount(spec, 'memory') * defaultVolumeShare) / 2 ** 20) * 2 ** 20;
  const onNode = (spec.volumes ?? []).filter((volume) => isInMemory(volume) && volume !== shared);
  return new Map(onNode.map((volume) => [volume.name, sizeLimitOf(volume) || defaultBytes]));
}

function sizeWarnings(spec: TaskSpec, path: string): string[] {
  const { containers, initContainers = [], volumes = [] } = spec;
  const hasLimit = ({ resources }: Pick<TaskSpec, 'resources'>): boolean =>
    Boolean(resources?.limits?.['memory']);
  const unlimited = hasLimit(spec) ? [] : [...initContainers, ...containers].filter((one) => !hasLimit(one));
  const onNode = volumeBytesOnNode(spec);
  const size = formatBytes(machineSize(spec).memoryBytes);
  return [
    ...(unlimited.length > 0
      ? [
          `${path}.containers: a virtual machine has a fixed size, here ${size}; to choose it, set a memory limit on ${unlimited.map(({ name }) => name).join(', ')}`,
        ]
      : []),
    ...volumes.flatMap(({ name }, index) => {
      const bytes = onNode.get(name);
      if (bytes === undefined) return [];
      return `${path}.volumes[${index}].emptyDir: the volume holds ${formatBytes(bytes)}, which the virtual machine lacks, so that has ${size}; to change that, set sizeLimit or raise the memory limits`;
    }),
  ];
}

export const virtualMachineSandbox: Sandbox = {
  serves: isVirtualMachine,
  place: 'in a virtual machine',
  taskRestrictions: (spec) => [
    ...(spec.volumes ?? []).map(
      ({ hostPath }, index): Restriction => [`volumes[${index}].hostPath`, hostPath, noHostAccess],
    ),
    [
      'volumes',
      machineSize(spec).memoryBytes <= 0,
      'the volumes with medium: Memory take all of the memory of the task; lower their sizeLimit, or raise the memory limits',
    ],
  ],
  containerRestrictions: () => [],
  warnings: sizeWarnings,
  memoryVolumeBytes: (spec, name) => volumeBytesOnNode(spec).get(name),
  resizeProblem: (next, old) =>
    isDeepStrictEqual(machineSize(next), machineSize(old))
      ? undefined
      : 'a running virtual machine cannot change its memory or its number of CPUs; replace the task',
};
