import { execa } from 'execa';
import { expect, it } from 'vitest';
import { machineSize } from '../../../../../../api/kinds/tasks/virtual-machine.ts';
import { packagesOfAgentFlags } from '../../../../../../cluster/host/system-packages.ts';
import { runtimeHandlers } from '../../../../../../nodeagent/flag-values.ts';
import { clientScript } from '../../../../../../nodeagent/runtime/oci/runtimes/vm/client-script.ts';
import { guestScript } from '../../../../../../nodeagent/runtime/oci/runtimes/vm/guest-script.ts';
import {
  hasVirtualizationExtensions,
  unpackedKernel,
} from '../../../../../../nodeagent/runtime/oci/runtimes/vm/installation.ts';
import { machineUsesUserNamespace } from '../../../../../../nodeagent/task/user-range.ts';
import { task } from '../../../../../kit/nodeagent-objects.ts';

const gibibyte = 2 ** 30;
const sized = (resources: object, more: object = {}) => ({ name: 'c', resources, ...more });
const withMemoryVolume = (fields: object, ...paths: string[]) => ({
  containers: [sized({}, { volumeMounts: paths.map((mountPath) => ({ name: 'm', mountPath })) })],
  volumes: [{ name: 'm', emptyDir: { medium: 'Memory', ...fields } }],
});
const specOf = (spec: object) => task({ spec }).spec;

it.each(Object.entries({ clientScript, guestScript }))('%s is strict Perl', async (_name, input) => {
  expect((await execa('perl', ['-Mstrict', '-c'], { input })).stderr).toBe('- syntax OK');
});

it.each<[object, object]>([
  [{ containers: [sized({})] }, { cpus: 1, memoryBytes: gibibyte }],
  [withMemoryVolume({}, '/data'), { cpus: 1, memoryBytes: gibibyte - 103 * 2 ** 20 }],
  [withMemoryVolume({ sizeLimit: '256Mi' }, '/dev/shm', '/data'), { cpus: 1, memoryBytes: 0.75 * gibibyte }],
  [withMemoryVolume({}, '/dev/shm'), { cpus: 1, memoryBytes: gibibyte, sharedMemoryBytes: gibibyte }],
  [
    { resources: { limits: { cpu: '2', memory: '1Gi' } }, containers: [sized({}), sized({})] },
    { cpus: 2, memoryBytes: gibibyte },
  ],
  [
    { containers: [sized({ requests: { cpu: '1100m', memory: '2Gi' } })] },
    { cpus: 2, memoryBytes: 2 * gibibyte },
  ],
  [
    {
      initContainers: [
        sized({ limits: { cpu: '1', memory: '1Gi' } }, { restartPolicy: 'Always' }),
        sized({ limits: { cpu: '100m', memory: '4Gi' } }),
      ],
      containers: [
        sized({ limits: { cpu: '1', memory: '1Gi' } }),
        sized({ limits: { cpu: '1', memory: '1Gi' } }),
      ],
    },
    { cpus: 3, memoryBytes: 5 * gibibyte },
  ],
])('the machine of %j has the size %j', (spec, size) => {
  expect(machineSize(specOf(spec))).toEqual(size);
});

it.each<[object, boolean]>([
  [{ containers: [sized({}, { securityContext: { privileged: true } })] }, true],
  [{ hostUsers: true }, false],
  [{ securityContext: { fsGroup: 65_536 } }, false],
  [{ initContainers: [sized({}, { securityContext: { runAsUser: 65_536 } })] }, false],
  [{ volumes: [{ name: 'v', nfs: { server: 'files', path: '/' } }] }, false],
])('a machine for %j has a user namespace: %s', (spec, expected) => {
  expect(machineUsesUserNamespace(specOf(spec))).toBe(expected);
});

it('the handler needs no path, and only its name installs QEMU', () => {
  expect(runtimeHandlers('gantry-vm,gantry-vm-emulated=/opt/kernel', 'runtime-handlers')).toEqual([
    { name: 'gantry-vm', path: unpackedKernel },
    { name: 'gantry-vm-emulated', path: '/opt/kernel' },
  ]);
  expect(packagesOfAgentFlags(['port=1', 'runtime-handlers=youki=/bin/youki,gantry-vm'])).toEqual([
    'vm',
    'vm-kernel',
  ]);
  expect(packagesOfAgentFlags(['runtime-handlers=gantry-vm=/opt/kernel'])).toEqual(['vm']);
  expect(packagesOfAgentFlags(['runtime-handlers=vm=/bin/other', 'labels=gantry-vm=yes'])).toEqual([]);
});

it.each([
  ['fpu vmx sse2', true],
  ['fpu sse2 svm', true],
  ['fpu hypervisor sse2', false],
  ['fpu svm_lock sse2', false],
])('a processor with the flags "%s" can run an ordinary kernel in KVM: %s', (flags, expected) => {
  expect(hasVirtualizationExtensions(`processor\t: 0\nflags\t\t: ${flags}\nbugs\t\t:\n`)).toBe(expected);
});
