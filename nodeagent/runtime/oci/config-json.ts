/**
 * Builds a container's OCI runtime configuration (config.json) from the container's spec and the host's
 * limits and features. Pure functions.
 */
import { containerSecurity } from '../../task/container-security.ts';
import { type ContainerLimits, cpuPeriodMicros, cpuQuotaMicros } from '../../task/limits.ts';
import { type BindMount, type ContainerSpec, sharedMemoryBytes } from '../runtime.ts';
import type { DeviceParts, Mount } from './device-edits.ts';
import type { HostFacts } from './host-facts.ts';
import { userRangeSize } from './id-mapping.ts';
import { isAtOrBelow } from './node-files.ts';
import type { SeccompProfile } from './seccomp-profile.ts';

/** The paths that are masked or made read-only in containers. They are the same as in Docker. */
const maskedPaths = [
  '/proc/acpi',
  '/proc/asound',
  '/proc/kcore',
  '/proc/keys',
  '/proc/latency_stats',
  '/proc/timer_list',
  '/proc/timer_stats',
  '/proc/sched_debug',
  '/proc/scsi',
  '/sys/firmware',
  '/sys/devices/virtual/powercap',
];
export const readonlyPaths = ['/proc/bus', '/proc/fs', '/proc/irq', '/proc/sys', '/proc/sysrq-trigger'];

const noDevices: DeviceParts = { env: [], mounts: [], devices: [], rules: [], hooks: {} };

/** The security settings of a container without a securityContext. */
export const defaultSecurity = containerSecurity({}, {});

export interface OciConfigInputs {
  host: HostFacts;
  rootPath: string;
  /**
   * A host directory to bind-mount as the container's /sys. It holds the host's sysfs, without submounts. It
   * is needed when the kernel forbids the container to mount a new sysfs, because the container's user
   * namespace does not own its network namespace. If unset, the container mounts a new sysfs.
   */
  sysfs?: string | undefined;
  /** Whether runc needs UID and GID mappings in the config even when joining an existing user namespace. */
  needsIdMappings?: boolean;
  /** Whether the container gets a cgroup. Defaults to true. */
  hasCgroups?: boolean;
  devices?: DeviceParts;
  /** The seccomp profile. If unset, system calls are not filtered. */
  seccomp?: SeccompProfile | undefined;
}

export function configJson(
  spec: ContainerSpec,
  {
    host,
    rootPath,
    sysfs,
    needsIdMappings = false,
    hasCgroups = true,
    devices = noDevices,
    seccomp,
  }: OciConfigInputs,
): object {
  const security = spec.security ?? defaultSecurity;
  const { privileged, masked } = security;
  // A privileged container requests all capabilities, but can get only those that the agent itself has.
  const capabilities = privileged
    ? security.capabilities.filter((name) => host.capabilities.includes(name))
    : security.capabilities;
  const resources = {
    ...linuxResources(spec.limits, host),
    devices: [{ allow: privileged, access: 'rwm' }, ...devices.rules],
  };
  return {
    ociVersion: '1.0.2',
    process: {
      terminal: spec.terminal ?? false,
      user: { ...spec.user, additionalGids: security.groups },
      args: spec.args,
      env: [...spec.env, ...devices.env],
      cwd: spec.workingDir,
      noNewPrivileges: security.noNewPrivileges,
      oomScoreAdj: Math.max(spec.limits.oomScoreAdj, host.minOomScoreAdj),
      capabilities: { bounding: capabilities, effective: capabilities, permitted: capabilities },
      rlimits: rlimitsOf(spec, host),
    },
    root: { path: rootPath, readonly: spec.readOnlyRoot },
    ...(usesHostName(spec) ? {} : { hostname: spec.hostname }),
    mounts: [
      ...systemMounts(privileged, sysfs, host)
        // The runc inside a builder refuses to start without a cgroup file system.
        .filter(({ type }) => hasCgroups || security.nestsContainers || type !== 'cgroup')
        .map((mount) => (spec.hostIPC ? withHostMemory(mount) : mount)),
      ...bindMounts(spec, host),
      ...spec.mounts.map(taskMount),
      ...devices.mounts,
    ],
    hooks: devices.hooks,
    linux: {
      ...(hasCgroups ? { cgroupsPath: `${spec.cgroupPath}/${spec.cid}`, resources } : {}),
      ...namespacesOf(spec, needsIdMappings),
      ...(spec.sysctls ? { sysctl: spec.sysctls } : {}),
      ...(sharesMounts(spec) ? { rootfsPropagation: 'rshared' } : {}),
      devices: devices.devices,
      ...(masked ? { maskedPaths: maskedPathsOf(spec, host), readonlyPaths } : {}),
      ...(seccomp ? { seccomp } : {}),
    },
  };
}

/** The number that is closest to RLIM_INFINITY, 2^64 - 1. */
const unlimited = 2 ** 64;

/** Serializes a configuration or its process, with the exact value of RLIM_INFINITY. */
export function ociJson(config: object): string {
  return JSON.stringify(config).replaceAll(
    new RegExp(`("(?:soft|hard)":)${unlimited}`, 'g'),
    (_all, key: string) => `${key}${2n ** 64n - 1n}`,
  );
}

function rlimitsOf({ ulimits = [] }: ContainerSpec, host: HostFacts): object[] {
  // Images expect the limit that containerd 1.x and CRI-O give them, and many servers never raise a lower soft limit.
  const openFiles = Math.min(host.maxOpenFiles, 1_048_576);
  const all = [{ name: 'nofile', soft: openFiles, hard: openFiles }, ...ulimits];
  return [...new Map(all.map((limit) => [limit.name, limit])).values()].map(({ name, soft, hard }) => ({
    type: `RLIMIT_${name.toUpperCase()}`,
    soft: soft < 0 ? unlimited : soft,
    hard: hard < 0 ? unlimited : hard,
  }));
}

/** Reports whether mounts that the container makes propagate to the node. */
export function sharesMounts({ mounts }: { mounts: readonly BindMount[] }): boolean {
  return mounts.some(({ propagation }) => propagation === 'Bidirectional');
}

/**
 * A container that shares the node's processes and network also has its host name, which exporters report.
 */
function usesHostName({ hostPID = false, networkNamespace }: ContainerSpec): boolean {
  return hostPID && networkNamespace === undefined;
}

function namespacesOf(spec: ContainerSpec, needsIdMappings: boolean): object {
  const { userRange, processesOf, sharedProcesses, networkNamespace, ipcNamespace, hostPID, hostIPC } = spec;
  const shared = processesOf === undefined ? {} : { path: `/proc/${processesOf}/ns/pid` };
  const pid = hostPID ? [] : [{ type: 'pid', ...shared }];
  const ofPause = userRange && sharedProcesses?.userRange && `/proc/${processesOf}/ns`;
  const ipcPath = ofPause ? `${ofPause}/ipc` : ipcNamespace?.path;
  const ipc = hostIPC ? [] : [{ type: 'ipc', ...(ipcPath === undefined ? {} : { path: ipcPath }) }];
  const types = [...(usesHostName(spec) ? [] : ['uts']), 'mount', 'cgroup'];
  const { path, users = ofPause ? `${ofPause}/user` : ipcNamespace?.users } = networkNamespace ?? {};
  const network = path === undefined ? [] : [{ type: 'network', path }];
  const user = userRange ? [{ type: 'user', ...(users === undefined ? {} : { path: users }) }] : [];
  const namespaces = [...pid, ...ipc, ...types.map((type) => ({ type })), ...user, ...network];
  if (!userRange || (users !== undefined && !needsIdMappings)) return { namespaces };
  const mappings = [{ containerID: 0, hostID: userRange.base, size: userRangeSize }];
  return { namespaces, uidMappings: mappings, gidMappings: mappings };
}

/** Converts container limits to OCI `linux.resources`. */
export function linuxResources(
  { cpuMilli, cpuShares, cpus, memoryBytes, pids }: ContainerLimits,
  { limitsSwap }: Pick<HostFacts, 'limitsSwap'>,
) {
  const quota = cpuMilli === undefined ? {} : { quota: cpuQuotaMicros(cpuMilli), period: cpuPeriodMicros };
  return {
    cpu: { shares: cpuShares, ...quota, ...(cpus === undefined ? {} : { cpus }) },
    // The swap limit covers memory plus swap, so setting it equal to the memory limit disables swap.
    ...(memoryBytes === undefined
      ? {}
      : { memory: { limit: memoryBytes, ...(limitsSwap ? { swap: memoryBytes } : {}) } }),
    pids: { limit: pids },
  };
}

const ownMounts: Mount[] = [
  { destination: '/proc', type: 'proc', source: 'proc', options: ['nosuid', 'noexec', 'nodev'] },
  {
    destination: '/dev',
    type: 'tmpfs',
    source: 'tmpfs',
    options: ['nosuid', 'strictatime', 'mode=755', 'size=65536k'],
  },
  {
    destination: '/dev/pts',
    type: 'devpts',
    source: 'devpts',
    options: ['nosuid', 'noexec', 'newinstance', 'ptmxmode=0666', 'mode=0620'],
  },
  {
    destination: '/dev/shm',
    type: 'tmpfs',
    source: 'shm',
    options: ['nosuid', 'noexec', 'nodev', 'mode=1777', `size=${sharedMemoryBytes}`],
  },
  { destination: '/dev/mqueue', type: 'mqueue', source: 'mqueue', options: ['nosuid', 'noexec', 'nodev'] },
];

const ownSys: Mount = {
  destination: '/sys',
  type: 'sysfs',
  source: 'sysfs',
  options: ['nosuid', 'noexec', 'nodev', 'ro'],
};
const cgroupMount: Mount = {
  destination: '/sys/fs/cgroup',
  type: 'cgroup',
  source: 'cgroup',
  options: ['nosuid', 'noexec', 'nodev', 'relatime', 'ro'],
};

/**
 * Returns a bind mount for /sys, for containers that cannot mount a new sysfs. The kernel allows a new sysfs
 * only if the container's user namespace owns the container's network namespace.
 */
function boundSys(source: string): Mount {
  return { ...ownSys, type: 'bind', source, options: ['bind', ...ownSys.options] };
}

/**
 * Returns the /proc, /dev and /sys mounts. A privileged container gets the host's /dev, except for /dev/shm, and
 * a writable /sys.
 */
function systemMounts(privileged: boolean, sysfs: string | undefined, { isRootless }: HostFacts): Mount[] {
  const sys = sysfs === undefined ? ownSys : boundSys(sysfs);
  if (!privileged) return [...ownMounts, sys, cgroupMount];
  const writable = ({ options, ...mount }: Mount): Mount => ({
    ...mount,
    options: options.filter((option) => option !== 'ro'),
  });
  // A rootless runtime cannot create mount points in the host's /dev, so rootless-mounts.ts adds each device.
  if (isRootless) return [...ownMounts, writable(ownSys), writable(cgroupMount)];
  // `rslave` keeps the mounts in the container's /dev from the node, even if another mount is Bidirectional.
  const devices = { destination: '/dev', type: 'bind', source: '/dev', options: ['rbind', 'rslave', 'rw'] };
  const own = (path: string): Mount[] => ownMounts.filter(({ destination }) => destination === path);
  return [...own('/proc'), devices, ...own('/dev/shm'), writable(ownSys), writable(cgroupMount)];
}

/** Replaces the container's own /dev/shm, which holds POSIX shared memory, with the node's. */
function withHostMemory(mount: Mount): Mount {
  if (mount.destination !== '/dev/shm') return mount;
  return taskMount({ source: '/dev/shm', destination: '/dev/shm', readOnly: false });
}

const propagationOptions = { None: 'rprivate', HostToContainer: 'rslave', Bidirectional: 'rshared' };

function taskMount({
  source,
  destination,
  readOnly,
  recursiveReadOnly,
  noExec,
  propagation,
  volume,
}: BindMount): Mount {
  const options = [
    'rbind',
    propagationOptions[propagation ?? 'None'],
    ...(volume === 'hostPath' ? [] : ['nosuid', 'nodev']),
    ...(noExec ? ['noexec'] : []),
    readOnly ? 'ro' : 'rw',
    ...(recursiveReadOnly ? ['rro'] : []),
  ];
  return { destination, type: 'bind', source, options };
}

/**
 * Returns the host paths to mount into the container. Each is mounted at the same path that it has on the
 * host.
 */
export function nodeMounts(spec: ContainerSpec, { hostPaths }: HostFacts): string[] {
  return uncovered(spec, hostPaths);
}

export function maskedPathsOf(spec: ContainerSpec, { privatePaths = [] }: HostFacts): string[] {
  return [...maskedPaths, ...uncovered(spec, privatePaths)];
}

/**
 * Returns those host paths in `paths` that are visible inside the container. A host path is hidden if the
 * container has its own mount at or above that path.
 */
function uncovered({ root, mounts }: ContainerSpec, paths: readonly string[]): string[] {
  if (root.from !== 'host') return [];
  return paths.filter((path) => !mounts.some(({ destination }) => isAtOrBelow(path, destination)));
}

function bindMounts(spec: ContainerSpec, host: HostFacts): Mount[] {
  return nodeMounts(spec, host).map((path) => ({
    destination: path,
    type: 'bind',
    source: path,
    // `rro` makes submounts read-only too; `ro` alone would leave them writable.
    options: ['rbind', 'rslave', 'ro', 'rro', 'nosuid', 'nodev'],
  }));
}
