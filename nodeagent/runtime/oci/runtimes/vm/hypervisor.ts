/**
 * The container that runs a task's virtual machine. It has the node's /usr, and two programs:
 *
 * - QEMU, as a user that no other task has, without capabilities, and with its own seccomp filter.
 * - virtiofsd, as the container's root, because it creates files for the guest's users. It is confined to the export.
 *
 * The container is in the task's user namespace if the task can have one, so that neither has a privilege on the node.
 */
import { chown, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { shellWord } from '../../../../../lib/shell-quote.ts';
import { runCommand } from '../../../../command.ts';
import { containerSecurity } from '../../../../task/container-security.ts';
import type { ContainerSpec } from '../../../runtime.ts';
import type { DeviceParts, Mount } from '../../device-edits.ts';
import { mountMapped } from '../../id-mapping.ts';
import type { SeccompProfile } from '../../seccomp-profile.ts';
import { connectGuest } from './guest-network.ts';
import { guestPaths } from './guest-script.ts';
import { linkGuestSystem } from './guest-system.ts';
import type { Installation } from './installation.ts';
import { deviceFlags, machineFlags } from './qemu-flags.ts';
import { SharedFiles } from './shared-files.ts';

/** QEMU's user within the task's range of IDs. */
const qemuUser = 65_534;
const devicesByName = { tun: ['/dev/net/tun', 10, 200], kvm: ['/dev/kvm', 10, 232] } as const;

/** The paths in the container. */
const [exportRoot, socket, consoleLog] = ['/export/root', '/run/virtiofs', '/vm/console.log'];

/** virtiofsd needs all but KILL and SETPCAP, which the container's script needs. */
const capabilities = 'CHOWN DAC_OVERRIDE FOWNER FSETID KILL SETFCAP SETGID SETPCAP SETUID SYS_CHROOT'.split(
  ' ',
);

/** Returns the spec of the container, except for its command. `first` is the container that needs the machine. */
export function hypervisorSpec(holder: ContainerSpec, first: ContainerSpec): ContainerSpec {
  const { userRange, machine, limits } = first;
  return {
    ...holder,
    user: { uid: 0, gid: 0 },
    root: { from: 'host' },
    mounts: [],
    security: containerSecurity(
      {},
      { securityContext: { capabilities: { drop: ['ALL'], add: capabilities } } },
    ),
    // The task's cgroup limits the machine as a whole, and the guest limits each container.
    limits: {
      cpuShares: 1024,
      pids: 1024,
      oomScoreAdj: limits.oomScoreAdj,
      ...(limits.cpus && { cpus: limits.cpus }),
    },
    ...(userRange && { userRange }),
    ...(machine && { machine }),
  };
}

export interface HypervisorOptions {
  installation: Installation;
  hasKvm: boolean;
  /** The directory for this machine's files on the node. */
  directory: string;
  /** The directory for the guest system that all machines share. */
  template: string;
}

/** Prepares the machine's files and network devices. Returns the container's command, mounts and devices. */
export async function prepareHypervisor(
  { machine, userRange, networkNamespace }: ContainerSpec,
  { installation, hasKvm, directory, template }: HypervisorOptions,
): Promise<{ args: string[]; devices: DeviceParts }> {
  if (!machine || !networkNamespace)
    throw new Error('a virtual machine needs a size and a network of its own');
  const owner = machine.users.base + qemuUser;
  const { kernel } = installation;
  const [system, own, shared] = [
    join(directory, 'system'),
    join(directory, 'own'),
    new SharedFiles(directory),
  ];
  await shared.create(userRange?.base ?? 0);
  const [network] = await Promise.all([
    connectGuest(networkNamespace, owner),
    linkGuestSystem(kernel, { template, target: system }),
  ]);
  await writeFile(join(shared.directory, 'network'), network.settings, { mode: 0o644 });
  // The node's device files are often for root or one group. The size bounds what a guest can write to its console.
  await mkdir(own);
  await runCommand('mount', ['-t', 'tmpfs', '-o', 'nosuid,noexec,mode=711,size=1m', 'tmpfs', own]);
  await writeFile(join(own, 'console.log'), '', { mode: 0o600 });
  await chown(join(own, 'console.log'), userRange?.base ?? 0, userRange?.base ?? 0);
  const devices = Object.entries(devicesByName).filter(([name]) => hasKvm || name !== 'kvm');
  for (const [name, [, major, minor]] of devices) {
    await runCommand('mknod', ['-m', '600', join(own, name), 'c', `${major}`, `${minor}`]);
    await chown(join(own, name), owner, owner);
  }
  // runc executes itself through an overlay, which opens files with O_NOATIME. Only a file's owner may do that.
  const root = join(system, 'root');
  if (userRange) await mountMapped(userRange, [{ source: root, target: root }]);
  const modules = `lib/modules/${kernel.version}`;
  const mounts = [
    tmpfs('/run', '755'),
    tmpfs('/var/run', '755'),
    tmpfs('/export', '700'),
    bind(root, exportRoot, 'ro'),
    bind(join(kernel.moduleRoot, modules), join(exportRoot, modules), 'ro'),
    bind(shared.directory, join(exportRoot, guestPaths.share), 'ro', 'rslave'),
    bind(join(system, 'boot'), '/vm/boot', 'ro'),
    bind(join(system, 'client.pl'), '/vm/client.pl', 'ro'),
    bind(join(own, 'console.log'), consoleLog),
    ...devices.map(([name, [path]]) => bind(join(own, name), path)),
  ];
  const rules = devices.map(([, [, major, minor]]) => ({
    allow: true,
    type: 'c',
    major,
    minor,
    access: 'rw',
  }));
  const qemu = [
    installation.qemu,
    ...machineFlags(machine, { hasKvm, boot: '/vm/boot' }),
    ...deviceFlags(network, socket),
  ];
  return {
    args: ['/bin/sh', '-c', script(installation, userRange ? qemuUser : owner), 'sh', ...qemu],
    devices: { env: ['PATH=/usr/bin:/usr/sbin'], mounts, devices: [], rules, hooks: {} },
  };
}

/** virtiofsd gives each thread its own working directory, with unshare(CLONE_FS). */
export function hypervisorSeccomp(profile: SeccompProfile): SeccompProfile {
  const args = [{ index: 0, value: 0x200, op: 'SCMP_CMP_EQ' }];
  return {
    ...profile,
    syscalls: [...profile.syscalls, { names: ['unshare'], action: 'SCMP_ACT_ALLOW', args }],
  };
}

/** What every boot prints. The two implementations of virtiofsd have no common option that sets the log level. */
const routineLines = [
  /^(virtio_session_mount: (Waiting|Received)|virtio_loop: Entry|fv_queue_set_started|fv_queue_thread: Start)/,
  /^\[\S+ (INFO |WARN +virtiofsd\] Use of deprecated option)/,
  /PCI: Fatal: No config space access function found/,
];

/** Returns the last words of QEMU, virtiofsd and the guest's kernel. */
export async function lastConsoleLines(directory: string): Promise<string> {
  const log = await readFile(join(directory, 'own/console.log'), 'utf8').catch(() => '');
  // A kernel that panics prints its registers and stack after the reason.
  const lines = log.replace(/(Kernel panic[^\n]*).*/s, '$1').split(/[\r\n]+/);
  return lines
    .filter((line) => line && !routineLines.some((pattern) => pattern.test(line)))
    .slice(-3)
    .join('; ')
    .replaceAll(/\p{Cc}/gu, ' ')
    .slice(-500);
}

function tmpfs(destination: string, mode: string): Mount {
  return {
    destination,
    type: 'tmpfs',
    source: 'tmpfs',
    options: ['nosuid', 'nodev', `mode=${mode}`, 'size=1m'],
  };
}

/** A user namespace cannot clear the flags that a mount has on the node, so each mount gets all that it can have. */
function bind(source: string, destination: string, ...options: string[]): Mount {
  return {
    destination,
    type: 'bind',
    source,
    options: ['bind', 'nosuid', 'noexec', ...(destination.startsWith('/dev/') ? [] : ['nodev']), ...options],
  };
}

/**
 * Starts virtiofsd, and then becomes QEMU. A guest would hang without virtiofsd, so QEMU ends with it.
 *
 * virtiofsd keeps its capabilities while it acts as one of the guest's users. It does not learn their supplementary
 * groups, and would otherwise refuse to create files in a volume of the task's fsGroup. The guest checks permissions.
 */
function script({ virtiofsd }: Installation, qemuId: number): string {
  const options = [
    `source=${exportRoot}`,
    'sandbox=chroot',
    'modcaps=-mknod',
    'announce_submounts',
    'xattr',
    'killpriv_v2',
  ];
  const daemon = [
    virtiofsd,
    `--socket-path=${socket}`,
    '--rlimit-nofile=0',
    ...options.flatMap((one) => ['-o', one]),
  ];
  return `exec >>${consoleLog} 2>&1
(setpriv --securebits=+no_setuid_fixup ${daemon.map(shellWord).join(' ')}; kill 1) &
until [ -S ${socket} ]; do kill -0 $! 2>/dev/null || exit; sleep 0.01; done
chown ${qemuId} ${socket}
while sleep 60; do perl /vm/client.pl clock; done &
exec setpriv --reuid=${qemuId} --regid=${qemuId} --clear-groups --bounding-set=-all "$@"`;
}
