import { availableParallelism } from 'node:os';
import { expect, test } from 'vitest';
import { machineFlags } from '../../../../../../nodeagent/runtime/oci/runtimes/vm/qemu-flags.ts';

test.each([
  { cpus: 1, hasKvm: true, processors: 1 },
  { cpus: 400, hasKvm: true, processors: Math.min(availableParallelism(), 255) },
  { cpus: 400, hasKvm: false, processors: 1 },
])('a machine with $cpus CPUs and KVM $hasKvm has $processors processors', ({ cpus, hasKvm, processors }) => {
  const flags = machineFlags({ cpus, memoryBytes: 2 ** 27 }, { hasKvm, boot: '/boot' });
  expect(flags[flags.indexOf('-smp') + 1]).toBe(`${processors}`);
});
