/** Converts a container spec to CRI container and pod sandbox configurations. Pure functions. */

import { basename, dirname, join } from 'node:path';
import type { ContainerEdits } from '../../cpus-and-devices/cdi-spec.ts';
import { type ContainerLimits, cpuPeriodMicros, cpuQuotaMicros } from '../../task/limits.ts';
import { defaultSecurity, maskedPathsOf, nodeMounts, readonlyPaths } from '../oci/config-json.ts';
import type { HostFacts } from '../oci/host-facts.ts';
import type { ContainerSpec } from '../runtime.ts';
import {
  type ContainerConfig,
  type LinuxResources,
  mountPropagation,
  type NamespaceMode,
  type NamespaceOptions,
  namespaceMode,
  profileType,
  type SandboxConfig,
} from './cri-messages.ts';

/**
 * The labels that an agent sets on its containers and pod sandboxes. The container engine may have other
 * clients, so the agent uses these labels to find its own.
 */
export const labels = {
  /** Label on CRI containers and sandboxes, set by the node agent. The root directory of the agent. */
  agent: 'gantry.dev/agent',
  /** Label on CRI containers and sandboxes, set by the node agent. The UID of the task. */
  task: 'gantry.dev/task',
  /**
   * Label on CRI containers and sandboxes, set by the node agent. The agent's own ID for the container, which
   * differs from the engine's. On a sandbox, the ID of its first container.
   */
  cid: 'gantry.dev/cid',
  /** Label on CRI containers, set by the node agent. The path of the container's cgroup. */
  group: 'gantry.dev/group',
} as const;

export interface EngineFacts {
  host: HostFacts;
  /** The root directory of the agent. */
  agent: string;
}

export function taskOf({ cgroupPath }: Pick<ContainerSpec, 'cgroupPath'>): string {
  return basename(cgroupPath);
}

export function sandboxConfig(spec: ContainerSpec, { agent }: Pick<EngineFacts, 'agent'>): SandboxConfig {
  const task = taskOf(spec);
  return {
    // The container engine requires unique pod sandbox names, so include the container ID in the name.
    metadata: { name: `${spec.hostname}-${spec.cid}`, uid: task, namespace: 'gantry' },
    // CRI does not allow a custom hostname for a sandbox that uses the host network.
    hostname: spec.networkNamespace === undefined ? '' : spec.hostname,
    logDirectory: dirname(spec.logPath),
    labels: { [labels.agent]: agent, [labels.task]: task, [labels.cid]: spec.cid },
    linux: {
      cgroupParent: spec.cgroupPath,
      ...(spec.sysctls ? { sysctls: spec.sysctls } : {}),
      securityContext: {
        namespaceOptions: namespacesOf(spec),
        privileged: spec.security?.privileged ?? false,
        seccomp: { profileType: profileType.runtimeDefault },
      },
    },
  };
}

function namespacesOf(spec: ContainerSpec): NamespaceOptions {
  return {
    network: networkMode(spec),
    pid: processMode(spec),
    ...(spec.hostIPC ? { ipc: namespaceMode.node } : {}),
  };
}

/**
 * Returns the CRI network namespace mode, `node` or `pod`. In `pod` mode, the pod sandbox uses the network
 * namespace that the agent created for the task (`engine-network.ts`).
 */
function networkMode({ networkNamespace }: ContainerSpec): NamespaceMode {
  return networkNamespace === undefined ? namespaceMode.node : namespaceMode.pod;
}

/** Returns the CRI PID namespace mode. Containers that share processes use the sandbox's namespace. */
function processMode({ sharedProcesses, hostPID }: ContainerSpec): NamespaceMode {
  if (hostPID) return namespaceMode.node;
  return sharedProcesses ? namespaceMode.pod : namespaceMode.container;
}

/**
 * Returns the container's cgroup path. The container engine creates a child cgroup under this path, and
 * chooses the child's name.
 */
export function containerGroup({ cgroupPath, cid }: Pick<ContainerSpec, 'cgroupPath' | 'cid'>): string {
  return join(cgroupPath, cid);
}

export interface ContainerParts extends EngineFacts {
  /** The image's name in the container engine. */
  image: string;
  /** The path of the seccomp profile. If unset, system calls are not filtered. */
  seccompFile?: string | undefined;
  /**
   * The ID of another container, as assigned by the container engine. If set, this container joins that
   * container's PID namespace.
   */
  processesOf?: string | undefined;
}

export function containerConfig(
  spec: ContainerSpec,
  { host, agent, image, seccompFile, processesOf }: ContainerParts,
): ContainerConfig {
  const { stdin, terminal = false, deviceEdits = [] } = spec;
  const env = [...spec.env, ...deviceEdits.flatMap((edits) => edits.env ?? [])];
  return {
    metadata: { name: spec.cid },
    image: { image },
    command: spec.args,
    workingDir: spec.workingDir,
    envs: env.map((entry) => {
      const [key = ''] = entry.split('=', 1);
      return { key, value: entry.slice(key.length + 1) };
    }),
    mounts: mountsOf(spec, host),
    devices: deviceEdits.flatMap(devicesOf),
    labels: { [labels.agent]: agent, [labels.cid]: spec.cid, [labels.group]: containerGroup(spec) },
    logPath: basename(spec.logPath),
    stdin: stdin !== undefined,
    stdinOnce: stdin === 'once',
    tty: terminal,
    linux: {
      resources: linuxResources(spec.limits, host),
      securityContext: securityOf(spec, { host, seccompFile, processesOf }),
    },
  };
}

/**
 * Converts limits to CRI resources. CRI has no PID limit, so the agent sets that directly on the container's
 * cgroup.
 */
export function linuxResources(
  { cpuMilli, cpuShares, cpus, memoryBytes, oomScoreAdj }: ContainerLimits,
  { minOomScoreAdj }: HostFacts,
): LinuxResources {
  return {
    ...(cpuMilli === undefined ? {} : { cpuQuota: cpuQuotaMicros(cpuMilli), cpuPeriod: cpuPeriodMicros }),
    cpuShares,
    ...(cpus === undefined ? {} : { cpusetCpus: cpus }),
    // The swap limit covers memory plus swap, so setting it equal to the memory limit disables swap.
    ...(memoryBytes === undefined
      ? {}
      : { memoryLimitInBytes: memoryBytes, memorySwapLimitInBytes: memoryBytes }),
    oomScoreAdj: Math.max(oomScoreAdj, minOomScoreAdj),
  };
}

function securityOf(
  spec: ContainerSpec,
  { host, seccompFile, processesOf }: Pick<ContainerParts, 'host' | 'seccompFile' | 'processesOf'>,
): ContainerConfig['linux']['securityContext'] {
  const { capabilities, noNewPrivileges, privileged, masked, groups } = spec.security ?? defaultSecurity;
  return {
    // Drop all capabilities and add the required ones. The container engine applies the drops first, so the
    // container gets exactly the capabilities that are added.
    capabilities: {
      dropCapabilities: ['ALL'],
      addCapabilities: capabilities.map((name) => name.replace(/^CAP_/, '')),
    },
    privileged,
    namespaceOptions: {
      ...namespacesOf(spec),
      ...(processesOf === undefined ? {} : { pid: namespaceMode.target, targetId: processesOf }),
    },
    runAsUser: { value: spec.user.uid },
    runAsGroup: { value: spec.user.gid },
    readonlyRootfs: spec.readOnlyRoot,
    supplementalGroups: groups,
    noNewPrivs: noNewPrivileges,
    maskedPaths: masked ? maskedPathsOf(spec, host) : [],
    readonlyPaths: masked ? readonlyPaths : [],
    seccomp:
      seccompFile === undefined
        ? { profileType: profileType.unconfined }
        : { profileType: profileType.localhost, localhostRef: seccompFile },
  };
}

/**
 * Returns the container's mounts. They include host paths that the node mounts by default, except where one
 * of the task's own mounts covers such a path.
 */
function mountsOf(spec: ContainerSpec, host: HostFacts): ContainerConfig['mounts'] {
  const edits = (spec.deviceEdits ?? []).flatMap(({ mounts = [] }) => mounts);
  const own = spec.mounts.map(({ source, destination, readOnly, propagation }) => ({
    hostPath: source,
    containerPath: destination,
    readonly: readOnly,
    ...(propagation ? { propagation: mountPropagation[propagation] } : {}),
  }));
  return [
    ...nodeMounts(spec, host).map((path) => ({ hostPath: path, containerPath: path, readonly: true })),
    ...own,
    ...edits.map(({ hostPath, containerPath, options = ['ro'] }) => ({
      hostPath,
      containerPath,
      readonly: options.includes('ro'),
    })),
  ];
}

function devicesOf({ deviceNodes = [] }: ContainerEdits): ContainerConfig['devices'] {
  return deviceNodes.map(({ path, hostPath = path, permissions = 'rwm' }) => ({
    containerPath: path,
    hostPath,
    permissions,
  }));
}
