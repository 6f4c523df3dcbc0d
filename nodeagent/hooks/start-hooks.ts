/**
 * Start hooks prepare everything that a container needs before the container is created. Each hook handles
 * one concern and has its own file. The agent's task runner calls the hooks in the order of `startHooks`, and
 * each hook fills in its part of the container's spec.
 *
 * Invariant: a hook may be interrupted at any point and run again. Anything that a hook creates is cleaned up
 * by the task runner or the runtime driver.
 */

import { messageOf } from '../../lib/errors.ts';
import { containerHostName } from '../dns/container-host-name.ts';
import type { ContainerSpec } from '../runtime/runtime.ts';
import { argumentsHook } from './arguments.ts';
import { baseImagesHook } from './base-images.ts';
import { builderHook } from './builder.ts';
import { cgroupHook } from './cgroup.ts';
import { copyVolumesHook } from './copy-volumes.ts';
import { cpusHook } from './cpus.ts';
import { deployerToolsHook } from './deployer-tools.ts';
import { devicesHook } from './devices.ts';
import { enginesHook } from './engines.ts';
import { environmentHook } from './environment.ts';
import { executorHook } from './executor.ts';
import { fenceHook } from './fence.ts';
import { fetchHook, programVariablesHook } from './fetch.ts';
import type { Postponement, Start, StartHook } from './hook.ts';
import { hostDevicesHook } from './host-devices.ts';
import { imageHook } from './image.ts';
import { ipcHook } from './ipc.ts';
import { keptFilesHook } from './kept-files.ts';
import { limitsHook } from './limits.ts';
import { logHook } from './logs.ts';
import { machineHook } from './machine.ts';
import { launcherHook, membersHook } from './members.ts';
import { mountPointsHook } from './mount-points.ts';
import { namesHook } from './names.ts';
import { networkHook } from './network.ts';
import { noExecMountsHook } from './no-exec-mounts.ts';
import { outputsHook } from './outputs.ts';
import { pointInTimeHook } from './point-in-time.ts';
import { populateVolumesHook } from './populate-volumes.ts';
import { portsHook } from './ports.ts';
import { prepareVolumesHook } from './prepare-volumes.ts';
import { processHook } from './process.ts';
import { proxyHook } from './proxy.ts';
import { runtimeHandlerHook } from './runtime-handler.ts';
import { scriptHook } from './script.ts';
import { sharedDirectoriesHook } from './shared-directories.ts';
import { startOrderHook } from './start-order.ts';
import { allowedSysctlsHook, sysctlsHook } from './sysctls.ts';
import { terminationHook } from './termination.ts';
import { trustedCasHook } from './trusted-cas.ts';
import { ulimitsHook } from './ulimits.ts';
import { usersHook } from './users.ts';
import { volumesHook } from './volumes.ts';

/**
 * The steps that prepare a container's start, in the order in which they run. Cheap checks come first. The
 * cgroup is created last, so that no cgroup is left behind if an earlier step rejects the start.
 */
export const startHooks: readonly StartHook[] = [
  allowedSysctlsHook,
  startOrderHook,
  portsHook,
  devicesHook,
  runtimeHandlerHook,
  machineHook,
  prepareVolumesHook,
  imageHook,
  processHook,
  networkHook,
  membersHook,
  usersHook,
  builderHook,
  ipcHook,
  sysctlsHook,
  executorHook,
  environmentHook,
  proxyHook,
  argumentsHook,
  limitsHook,
  ulimitsHook,
  cpusHook,
  logHook,
  volumesHook,
  hostDevicesHook,
  noExecMountsHook,
  pointInTimeHook,
  populateVolumesHook,
  copyVolumesHook,
  keptFilesHook,
  sharedDirectoriesHook,
  enginesHook,
  deployerToolsHook,
  trustedCasHook,
  baseImagesHook,
  fetchHook,
  programVariablesHook,
  launcherHook,
  namesHook,
  terminationHook,
  scriptHook,
  outputsHook,
  mountPointsHook,
  fenceHook,
  cgroupHook,
];

/**
 * Runs the start hooks and returns the complete container spec. If a hook reports that the container cannot
 * start yet, stops and returns that hook's reason. If a hook throws, for example because the disk is full,
 * the reason is CreateContainerError.
 */
export async function prepare(start: Start): Promise<{ spec: ContainerSpec } | { refusal: Postponement }> {
  for (const hook of startHooks) {
    const refusal = await hook(start).catch(
      (error: unknown): Postponement => ({ reason: 'CreateContainerError', message: messageOf(error) }),
    );
    if (refusal) return { refusal };
  }
  const { cid, root, record, container, spec } = start;
  const hostname = containerHostName(record.task);
  const readOnlyRoot = container.securityContext?.readOnlyRootFilesystem ?? false;
  return { spec: { mounts: [], ...spec, cid, root, hostname, readOnlyRoot } as ContainerSpec };
}
