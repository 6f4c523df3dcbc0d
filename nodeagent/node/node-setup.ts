/**
 * Sets up what a node needs before it can run tasks. Runs once at agent startup. This covers a working
 * container driver, cgroups, devices and networking. It also covers fencing, which kills the tasks with
 * runPolicy AtMostOnce if the node's lease expires.
 */

import { mkdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import { type ResourceList, resourceAmounts } from '../../api/meta/quantity.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import type { EventRecorder } from '../../client/event-recorder.ts';
import type { HttpClient } from '../../client/http-client.ts';
import { systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { outboundVariables } from '../../lib/outbound/environment.ts';
import { BaseImageSockets } from '../builds/base-image-sockets.ts';
import { diskDeviceOf } from '../cgroup/disk-device.ts';
import { toolEnvironment } from '../command.ts';
import type { CpuPool } from '../cpus-and-devices/cpu-pool.ts';
import { GpuDiscovery, wslDriverDirectory } from '../cpus-and-devices/gpus/gpu-discovery.ts';
import { NodeDevices } from '../cpus-and-devices/node-devices.ts';
import { openCpuPool } from '../cpus-and-devices/open-cpu-pool.ts';
import { Fence, fenceDirectory } from '../fence/fence.ts';
import { automatic } from '../flag-values.ts';
import type { AgentFlags } from '../flags.ts';
import { PodLogs } from '../logs/pod-logs.ts';
import { RetainedLogs } from '../logs/retained-logs.ts';
import { allAddresses } from '../network/ip-family.ts';
import { bandwidthCapacity } from '../network/link-speed.ts';
import { NodeNetwork } from '../network/node-network.ts';
import { claimNetwork } from '../network/remove-network.ts';
import { linkMtu } from '../network/routes/node-routes.ts';
import { TaskNetworks } from '../network/task-networks.ts';
import { isRootless } from '../rootless.ts';
import { findHandlers } from '../runtime/oci/handlers.ts';
import { openRuntime } from '../runtime/open-runtime.ts';
import type { DriverName, Runtime } from '../runtime/runtime.ts';
import type { Eviction, TaskRecord } from '../task/task-record.ts';
import { ApiAccess } from '../volumes/api-access.ts';
import { ClaimDirectories } from '../volumes/claim-directories.ts';
import { NodeCsi } from '../volumes/csi/node-csi.ts';
import { encryptionProblem } from '../volumes/encrypted-image.ts';
import { FetchCaches } from '../volumes/fetch-caches.ts';
import { createKubeletDirectories } from '../volumes/host-root.ts';
import { createMounters } from '../volumes/plugins/volume-plugins.ts';
import { TaskCertificates } from '../volumes/task-certificates.ts';
import { volumeDirectoryIn } from '../volumes/task-directory.ts';
import { UploadSource } from '../volumes/upload-source.ts';
import { VolumeMounts } from '../volumes/volume-mounts.ts';
import { bootId, diskCapacity, machineCapacity } from './machine.ts';
import type { ServingCertificate } from './node-certificates.ts';
import type { AgentPrograms, NodeFacts } from './node-facts.ts';
import { limitsOfAllTasks } from './node-resources.ts';
import { type Preflight, preflight } from './preflight.ts';

/** The dependencies shared by all components of the agent. */
export interface AgentContext {
  flags: AgentFlags;
  config: ClusterConfig;
  client: HttpClient;
  serving: ServingCertificate;
  logger: Logger;
  programs: AgentPrograms;
  /** The agent's own PATH. GPU vendors' programs are not always in the system's directories. */
  searchPath: string;
  /** Returns the agent's stored state of each task on the node. The list is empty during setup. */
  records: () => TaskRecord[];
}

export interface NodeSetup extends Preflight {
  runtime: Runtime;
  /** The node's capacity without its devices, which can change while the agent runs. */
  capacity: ResourceList;
  devices?: NodeDevices;
  /** Unset if tasks run as plain processes. */
  csi?: NodeCsi;
  /** The node's network, already started. */
  network: NodeNetwork;
  cpus?: CpuPool;
  /** Whether tasks can have their own IP addresses. */
  hasTaskNetworks: boolean;
  /**
   * The task CIDR from `--task-cidr`. Unset if the controllers allocate the node's task CIDR, or if the node
   * has none.
   */
  taskRange?: string;
  /**
   * What the agent needs to run tasks on this node: settings such as addresses and directories, and shared
   * agent components such as the device pool.
   */
  facts: NodeFacts;
}

type SetupContext = AgentContext & {
  events: Pick<EventRecorder, 'record'>;
  evict: (uid: string, eviction: Eviction) => void;
};

export async function setUpNode(context: SetupContext): Promise<NodeSetup> {
  const { flags, client, logger, records } = context;
  const { name, rootDirectory, runDirectory, logDirectory, imageDirectory } = flags;
  for (const directory of [rootDirectory, runDirectory, logDirectory, imageDirectory])
    await mkdir(directory, { recursive: true, mode: 0o711 });

  const checked = await preflight(flags.driver, flags);
  const { driver, cgroups } = checked;
  const isConfined = driver !== 'unconfined';
  logger[isConfined ? 'info' : 'warn']({ driver }, checked.reason);
  if (isConfined) await createKubeletDirectories(flags.hostRoot, logger);
  const runtime = await openRuntime(driver, { ...flags, ...(cgroups ? { cgroups } : {}), logger });
  const devices = isConfined ? await openDevices(context, driver) : undefined;
  const disk = await diskCapacity(rootDirectory);
  const capacity = machineCapacity({
    ...disk,
    ...(await bandwidthCapacity(flags)),
    ...flags.capacity,
  });
  const taskCidr = taskCidrOf(flags, driver);
  const network = new NodeNetwork({
    client,
    addresses: allAddresses(flags),
    node: name,
    tasks: records,
    directory: rootDirectory,
    runDirectory,
    taskCidr,
    routes: flags.taskRoutes,
    logger,
    cell: flags.cell,
    dnsPort: flags.dnsPort,
    supervisorSocket: flags.supervisorSocket,
    serviceProxy: flags.serviceProxy,
    cgroupParent: flags.cgroupParent,
    agentPort: flags.port,
    trustedNetworks: flags.trustedNetworks,
    nodePortAddresses: flags.nodePortAddresses,
  });
  if (taskCidr !== undefined || flags.serviceProxy !== 'none' || network.portFilter)
    await claimNetwork(runDirectory);
  await network.start();
  const cpus = cgroups && (await openCpuPool({ flags, cgroups, logger, records }));
  const { hostRoot } = flags;
  const csi = new NodeCsi({
    ...context,
    node: name,
    hostRoot,
    clock: systemClock,
    mounts: () => facts.mounts!,
  });
  const setup = {
    ...checked,
    runtime,
    capacity,
    ...(devices ? { devices } : {}),
    ...(isConfined ? { csi } : {}),
    network,
    ...(cpus ? { cpus } : {}),
    hasTaskNetworks: taskCidr !== undefined,
    ...(taskCidr === undefined || taskCidr === automatic ? {} : { taskRange: taskCidr }),
  };
  const facts: NodeFacts = await factsOf(setup, context);
  return { ...setup, facts };
}

async function openDevices(
  { flags, records, evict, events, searchPath, logger }: SetupContext,
  driver: DriverName,
): Promise<NodeDevices> {
  const { rootDirectory, hostRoot, cdiDirectories, sharedGpus: sharedKinds, capacity } = flags;
  const common = { rootDirectory, bootId: bootId(), clock: systemClock, logger };
  const discovery =
    flags.nvidiaGpus === 'discover' &&
    (await GpuDiscovery.open({
      ...common,
      path: `${toolEnvironment.PATH}:${searchPath}:${wslDriverDirectory}`,
      ...(driver === 'cri'
        ? { specObstacle: "the cri driver cannot run NVIDIA's OCI hooks; use --driver oci" }
        : {}),
    }));
  return NodeDevices.open({
    ...common,
    hostRoot,
    cdiDirectories,
    sharedKinds,
    counted: Object.keys(capacity),
    ...(discovery ? { discovery } : {}),
    ignoresNvidiaSpecs: flags.nvidiaGpus === 'none',
    records,
    evict,
    events,
  });
}

async function factsOf(setup: Omit<NodeSetup, 'facts'>, context: AgentContext): Promise<NodeFacts> {
  const { flags, config, client, programs, logger } = context;
  const {
    driver,
    cgroups,
    capacity,
    devices,
    network,
    cpus,
    hasTaskNetworks,
    userNamespaceProblem,
    imageProblem,
  } = setup;
  const { name, address, secondAddress, rootDirectory, runDirectory, logDirectory, imageDirectory } = flags;
  const { cgroupParent } = flags;
  const clock = systemClock;
  const directory = fenceDirectory(runDirectory);
  const disk = cgroups && !isRootless ? await diskDeviceOf(rootDirectory) : undefined;
  const { allowedHostPaths, sharedDirectories, hostRoot } = flags;
  const staysOnLogDisk = resolve(logDirectory) !== resolve(rootDirectory, 'logs');
  return {
    name,
    address,
    secondAddress,
    logDirectory,
    keptLogs: new RetainedLogs({
      logDirectory,
      clock,
      logger,
      keepMs: flags.keepLogsMs,
      keepBytes: flags.keepLogsBytes,
      areCopied: flags.logArchive !== undefined || flags.logExport !== undefined,
    }),
    imageDirectory,
    cgroupParent,
    ...(cgroups && { tasksLimits: await limitsOfAllTasks(flags, capacity) }),
    ownDirectories: [runDirectory, logDirectory, imageDirectory, rootDirectory],
    allowedHostPaths: [...allowedHostPaths, ...sharedDirectories],
    allowsAnyHostPath: flags.hostPathPolicy === 'any',
    hostRoot,
    sharedDirectories,
    allowedUnsafeSysctls: flags.allowedUnsafeSysctls,
    sharedMachine: flags.sharedMachine,
    runtimeHandlers: await findHandlers({
      configured: flags.runtimeHandlers,
      driver,
      hasTaskNetworks,
      logger,
    }),
    bootId: bootId(),
    programs,
    outbound: { variables: outboundVariables(), shareProxy: flags.shareProxy ?? 'none' },
    baseImages: new BaseImageSockets(),
    uploads: new UploadSource(client, clock),
    fetchCaches: new FetchCaches({ rootDirectory, client, clock }),
    ...(devices ? { devices } : {}),
    memoryBytes: resourceAmounts(capacity)['memory'] ?? 0,
    volumeDirectory: volumeDirectoryIn(rootDirectory),
    ...(driver === 'unconfined'
      ? {}
      : {
          isRootless,
          claims: new ClaimDirectories({
            rootDirectory,
            node: name,
            client,
            clock,
            mountsImages: !isRootless,
            encrypts: !isRootless && (await canEncryptVolumes(logger)),
          }),
          mounts: await VolumeMounts.open({
            rootDirectory,
            client,
            clock,
            mounters: createMounters({ node: name, client, clock, csi: setup.csi }),
          }),
          podLogs: new PodLogs({ hostRoot, logDirectory, staysOnLogDisk, logger }),
        }),
    ...(imageProblem === undefined ? {} : { imageProblem }),
    userNamespaces: userNamespaceProblem === undefined ? {} : { problem: userNamespaceProblem },
    apiAccess: new ApiAccess({ client, server: config.server, clock, certificateAuthority: config.ca ?? '' }),
    certificates: new TaskCertificates({
      client,
      clock,
      services: (namespace) =>
        network.data.services().filter(({ metadata }) => metadata.namespace === namespace),
    }),
    ...(cpus ? { cpus } : {}),
    ...(cgroups ? { cgroups, fence: await Fence.open({ directory, client, clock }) } : {}),
    ...(disk === undefined ? {} : { disk }),
    ...(network.resolution ? { resolution: network.resolution } : {}),
    ...(hasTaskNetworks
      ? {
          networks: new TaskNetworks({
            runDirectory,
            subnets: () => network.taskRanges,
            masquerades: () => network.masquerades,
            mtu: await linkMtu(address),
            ...(network.sources ? { onLink: (link) => network.sources!.hold(link) } : {}),
          }),
        }
      : {}),
    ...(network.policies ? { policies: network.policies } : {}),
    portFilter: network.portFilter,
    balancerOn: (key) => network.balancerOn(key),
    jobEndpoints: network.data,
    serviceNames: network.data,
    linkedServices: (namespace) => network.linkedServices(namespace),
  };
}

/**
 * Returns the CIDR from which tasks get their IP addresses. Returns undefined if tasks run as plain
 * processes, because those have no network namespaces. Also returns undefined if tasks run in an external
 * containerd, which manages its own networks.
 */
function taskCidrOf({ taskCidr, criEndpoint }: AgentFlags, driver: DriverName): string | undefined {
  return driver !== 'unconfined' && criEndpoint === undefined ? taskCidr : undefined;
}

async function canEncryptVolumes(logger: Logger): Promise<boolean> {
  const problem = await encryptionProblem();
  if (problem !== undefined) logger.info({ problem }, 'this node cannot encrypt volumes');
  return problem === undefined;
}
