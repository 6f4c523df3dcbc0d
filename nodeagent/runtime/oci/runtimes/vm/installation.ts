/** Finds what a node needs to run virtual machines: QEMU, virtiofsd, a kernel for the guests, and KVM if it exists. */
import { existsSync } from 'node:fs';
import { open, readdir } from 'node:fs/promises';
import { isAbsolute, join } from 'node:path';
import { emulatedVmHandler } from '../../../../../api/kinds/tasks/virtual-machine.ts';
import { ifMissing } from '../../../../../lib/errors.ts';
import { succeeds } from '../../../../../lib/succeeds.ts';
import { readIfExists } from '../../../../cgroup/cgroup-files.ts';
import type { RuntimeHandler } from '../../../runtime.ts';
import { findTool } from '../container-runtime.ts';

export interface Kernel {
  version: string;
  image: string;
  /** The directory that contains `lib/modules/VERSION`. */
  moduleRoot: string;
}

export interface Installation {
  qemu: string;
  virtiofsd: string;
  kernel: Kernel;
}

/** Where cluster/system-packages.sh unpacks Debian's cloud kernel. Keep the two in step. */
export const unpackedKernel = '/usr/local/lib/gantry-guest-kernel';
/** The program's own package, and then the copy that came with QEMU before version 8. */
const virtiofsdPlaces = ['/usr/libexec/virtiofsd', '/usr/lib/virtiofsd', '/usr/lib/qemu/virtiofsd'];

/** Throws an error that names what is missing. */
export async function findInstallation({ path }: RuntimeHandler): Promise<Installation> {
  const qemu = await findTool('qemu-system-x86_64');
  // The hypervisor's container sees only the node's /usr.
  if (!qemu.startsWith('/usr/')) throw new Error('qemu-system-x86_64 is not installed below /usr');
  const virtiofsd = virtiofsdPlaces.find((place) => existsSync(place));
  if (!virtiofsd) throw new Error('virtiofsd is not installed');
  for (const program of ['busybox', 'modprobe', 'perl', 'setpriv', 'tc'])
    if (!isAbsolute(await findTool(program))) throw new Error(`${program} is not installed`);
  const usesOwnKernel = path === unpackedKernel && !existsSync(path);
  return { qemu, virtiofsd, kernel: await newestKernel(usesOwnKernel ? '/' : path) };
}

/** `root` is laid out like a system's root directory, or like an unpacked kernel package. */
async function newestKernel(root: string): Promise<Kernel> {
  const images = await readdir(join(root, 'boot')).catch(ifMissing([], 'ENOTDIR'));
  const versions = images.flatMap((name) => /^vmlinuz-(.+)/.exec(name)?.[1] ?? []);
  for (const version of versions.sort((a, b) => b.localeCompare(a, 'en', { numeric: true }))) {
    const hasModules = (place: string): boolean =>
      existsSync(join(place, 'lib/modules', version, 'modules.dep'));
    const moduleRoot = [root, join(root, 'usr')].find(hasModules);
    if (moduleRoot) return { version, image: join(root, 'boot', `vmlinuz-${version}`), moduleRoot };
  }
  throw new Error(
    `there is no guest kernel: ${root} has no boot/vmlinuz-VERSION with lib/modules/VERSION/modules.dep`,
  );
}

export async function usesKvm({ name }: RuntimeHandler): Promise<boolean> {
  if (name === emulatedVmHandler || !hasVirtualizationExtensions(readIfExists('/proc/cpuinfo'))) return false;
  return succeeds(open('/dev/kvm', 'r+').then((device) => device.close()));
}

/**
 * Reports whether the processor has Intel VT-x or AMD-V. A rented machine without them can still have a /dev/kvm,
 * from the module kvm_pvm. That runs only kernels that were built for it, and any other kernel hangs.
 */
export function hasVirtualizationExtensions(cpuinfo: string): boolean {
  return /^flags\s*:.* (vmx|svm)( |$)/m.test(cpuinfo);
}
