/**
 * Says which tasks run in a virtual machine, how large that machine is, and which fields cannot take effect in it
 * (docs/design/0143). Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import { sumBy } from '../../../lib/sum.ts';
import { formatBytes, type ResourceList, resourceAmounts } from '../../meta/quantity.ts';
import { noHostAccess, type Restriction, type Sandbox } from './sandbox-restrictions.ts';
import type { TaskSpec } from './task-schema.ts';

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

/** What a virtual machine offers to its containers. */
export interface MachineSize {
  cpus: number;
  memoryBytes: number;
}

/** Returns the task's own limits, or else the size that covers each set of containers that run at the same time. */
export function machineSize(spec: TaskSpec): MachineSize {
  const { containers, initContainers = [] } = spec;
  const sidecars = initContainers.filter(({ restartPolicy }) => restartPolicy === 'Always');
  const inits = initContainers.filter((init) => !sidecars.includes(init));
  const needed = (resource: string, defaultAmount: number): number => {
    const amountOf = ({ resources }: Pick<TaskSpec, 'resources'>, least = defaultAmount): number =>
      resourceAmounts(resources?.limits)[resource] ||
      Math.max(resourceAmounts(resources?.requests)[resource] ?? 0, least);
    const largestPhase = Math.max(
      sumBy(containers, (one) => amountOf(one)),
      ...inits.map((one) => amountOf(one)),
    );
    return amountOf(spec, largestPhase + sumBy(sidecars, (one) => amountOf(one)));
  };
  return {
    cpus: Math.max(1, Math.ceil(needed('cpu', 0) / 1000)),
    memoryBytes: needed('memory', defaultMemoryBytes),
  };
}

export const virtualMachineSandbox: Sandbox = {
  serves: isVirtualMachine,
  place: 'in a virtual machine',
  taskRestrictions: ({ volumes = [] }) =>
    volumes.map(({ hostPath }, index): Restriction => [`volumes[${index}].hostPath`, hostPath, noHostAccess]),
  containerRestrictions: () => [],
  warnings({ containers, initContainers = [], resources: own }, path) {
    const unlimited = [...initContainers, ...containers].filter(
      ({ resources }) => !resources?.limits?.['memory'],
    );
    if (unlimited.length === 0 || own?.limits?.['memory']) return [];
    return [
      `${path}.containers: a virtual machine has a fixed size, so each container without a memory limit gets ${formatBytes(defaultMemoryBytes)}, or its request if that is larger; set a memory limit on ${unlimited.map(({ name }) => name).join(', ')}`,
    ];
  },
  resizeProblem: (next, old) =>
    isDeepStrictEqual(machineSize(next), machineSize(old))
      ? undefined
      : 'a running virtual machine cannot change its memory or its number of CPUs; replace the task',
};
