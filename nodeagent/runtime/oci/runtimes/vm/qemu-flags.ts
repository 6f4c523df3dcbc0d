/** Builds QEMU's command line. */
import { availableParallelism } from 'node:os';
import type { MachineSize } from '../../../../../api/kinds/tasks/virtual-machine.ts';
import { readIfExists } from '../../../../cgroup/cgroup-files.ts';
import { sharedMemoryBytes as defaultSharedBytes } from '../../../runtime.ts';
import type { GuestNetwork } from './guest-network.ts';
import { exportTag } from './guest-system.ts';

/** The part of the RuntimeClass's overhead that the guest's kernel and runc get. QEMU and virtiofsd have the rest. */
const guestOverheadMiB = 112;
/** The node's page tables grow with the guest's memory, and count against the task's limit. */
const guestShare = 0.99;
/** A microvm needs an IOMMU for more. */
const maxCpus = 255;

/** Returns the flags of a machine without devices. The last is the kernel's command line. `boot` has its files. */
export function machineFlags(
  { cpus, memoryBytes, sharedMemoryBytes = defaultSharedBytes }: MachineSize,
  { hasKvm, boot }: { hasKvm: boolean; boot: string },
): string[] {
  const memory = `${Math.ceil((memoryBytes * guestShare) / 2 ** 20) + guestOverheadMiB}M`;
  // A limit may exceed the node's CPUs, but further processors would only take turns on the same cores.
  // An emulated guest with several can hang when its kernel patches its own code, as it does for a first CPU limit.
  const processors = hasKvm ? Math.min(cpus, availableParallelism(), maxCpus) : 1;
  const kernelFlags = [
    'console=ttyS0 quiet panic=-1 reboot=t cryptomgr.notests no_timer_check',
    // The kernel passes a setting that it does not know to process 1, as a variable.
    `shared_memory=${sharedMemoryBytes}`,
    // Huge pages would make the node provide memory that the guest does not use.
    'transparent_hugepage=madvise',
    // Programs may reserve more than their limit, as they can on a node, whose memory is much larger.
    'sysctl.vm.overcommit_memory=1',
    ...(hasKvm ? [] : emulatedKernelFlags()),
  ];
  return [
    ...['-nodefaults', '-no-user-config', '-no-reboot', '-display', 'none', '-serial', 'stdio'],
    ...['-sandbox', 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny'],
    ...['-machine', 'microvm,memory-backend=memory,rtc=on,pit=off,pic=off', '-m', memory],
    ...['-smp', `${processors}`],
    ...(hasKvm
      ? ['-accel', 'kvm', '-cpu', 'host']
      : ['-accel', 'tcg,tb-size=48', '-cpu', 'Westmere-v1,+rdrand']),
    // virtiofsd reads and writes the guest's memory.
    ...['-object', `memory-backend-memfd,id=memory,size=${memory},share=on`],
    ...['-kernel', `${boot}/vmlinuz`, '-initrd', `${boot}/initramfs`, '-append', kernelFlags.join(' ')],
  ];
}

/** `socket` is that of virtiofsd. */
export function deviceFlags({ taps }: Pick<GuestNetwork, 'taps'>, socket: string): string[] {
  return [
    // The virtiofsd of QEMU 7 rejects the legacy devices that a microvm has by default.
    ...['-global', 'virtio-mmio.force-legacy=false'],
    ...['-chardev', `socket,id=export,path=${socket}`],
    ...['-device', `vhost-user-fs-device,chardev=export,tag=${exportTag}`],
    ...['-device', 'virtio-balloon-device,free-page-reporting=on'],
    ...taps.flatMap(({ name, mac }) => [
      ...['-netdev', `tap,id=${name},ifname=${name},script=no,downscript=no`],
      ...['-device', `virtio-net-device,netdev=${name},mac=${mac}`],
    ]),
  ];
}

/**
 * An emulated guest reads the node's time stamp counter. On a busy node it fails to measure that counter's frequency,
 * and never boots, so it gets the frequency from the node, where BogoMIPS is twice the value in MHz.
 */
function emulatedKernelFlags(): string[] {
  const bogomips = Number(/^bogomips\s*: (\S+)/m.exec(readIfExists('/proc/cpuinfo'))?.[1]);
  // An emulated processor does not speculate, so it needs no mitigations.
  return [`tsc_early_khz=${Math.round(bogomips * 500)}`, 'tsc=reliable', 'mitigations=off'];
}
