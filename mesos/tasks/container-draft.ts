/** Converts a Mesos task to a container and its volumes. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { TaskInfo } from '../../client/mesos/messages.ts';
import { runOf } from './command.ts';
import { applyContainerParameters } from './docker-parameters.ts';
import { environmentOf } from './environment.ts';
import { fetchDraft } from './fetch-draft.ts';
import { probesOf } from './health-checks.ts';
import { imageFields } from './image.ts';
import { type Launch, LaunchError } from './launch.ts';
import { isOffline, portsFor } from './network.ts';
import { requirementsOf } from './requirements.ts';
import type { SandboxPlace } from './sandbox.ts';
import { securityContextOf } from './security-context.ts';
import { type Mounted, mountedBy } from './volumes.ts';

export interface ContainerPlace {
  name: string;
  sandbox: SandboxPlace;
  /** Whether the task has its own network namespace. */
  isIsolated: boolean;
  /** The Mesos executor ID. */
  executor: string;
}

export interface ContainerDraft {
  container: Container;
  /** The init container that downloads the task's URIs, if it has any. */
  fetch?: Container;
  volumes: Mounted['volumes'];
}

export function containerDraft(info: TaskInfo, place: ContainerPlace, launch: Launch): ContainerDraft {
  const { command, container: containerInfo } = info;
  if (!command) throw new LaunchError('command: is required for a task without a custom executor');
  const { volumes, mounts } = mountedBy(info, place.name, place.sandbox);
  const ports = portsFor(info, place.isIsolated);
  const plain: Container = {
    name: place.name,
    ...imageFields(containerInfo),
    ...runOf(command, containerInfo),
    env: environmentOf(info, place, launch),
    resources: requirementsOf(info),
    volumeMounts: mounts,
    ...(ports.length > 0 ? { ports } : {}),
    securityContext: securityContextOf(info, launch),
    ...probesOf(info, { isIsolated: place.isIsolated && !isOffline(containerInfo), ports }),
    ...(containerInfo?.tty_info ? { tty: true } : {}),
  };
  const container = applyContainerParameters(plain, info);
  const fetch = fetchDraft(info, container, place.sandbox);
  return { container, volumes, ...(fetch ? { fetch } : {}) };
}
