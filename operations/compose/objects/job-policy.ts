/** Decides how a service's job runs: its type and size, what it waits for, and how it is updated. */
import type { Project } from '../file/project.ts';
import type { ComposeService, Dependency } from '../file/service.ts';
import { compact, type Json, objectName } from './compose-object.ts';
import { usesHostNetwork } from './network.ts';
import type { ProjectStorage } from './task-volumes.ts';

/** Returns the services that depend on this one, with the given condition or with any. */
export function dependentsOf(
  { name }: ComposeService,
  { services }: Project,
  condition?: Dependency['condition'],
): ComposeService[] {
  return services.filter(({ dependencies }) =>
    dependencies.some((each) => each.service === name && each.condition === (condition ?? each.condition)),
  );
}

/** Infers whether a service is meant to exit from how the file uses it, because Compose has no key for that. */
export function runsOnce(service: ComposeService, project: Project): boolean {
  const { deploy, ports, exposed, healthCheck } = service;
  if (deploy.mode === 'replicated-job') return true;
  if (dependentsOf(service, project, 'service_completed_successfully').length > 0) return true;
  const serves = healthCheck || [...ports, ...exposed, ...dependentsOf(service, project)].length > 0;
  return deploy.restart?.policy === 'no' && !serves;
}

export function jobPolicyOf(service: ComposeService, storage: ProjectStorage): Json {
  const { project } = storage;
  const { mode, replicas, restart } = service.deploy;
  const count = replicas === 1 ? undefined : replicas;
  const after = service.dependencies.map((dependency) => ({
    job: objectName(dependency.service),
    condition: conditionOf(dependency, project),
  }));
  if (runsOnce(service, project)) {
    const backoffLimit = !restart || restart.policy === 'no' ? 0 : restart.maxRetries;
    return { type: 'Batch', completions: count, backoffLimit, after };
  }
  if (restart && (restart.policy === 'no' || restart.maxRetries !== undefined))
    project.warn(
      restart.at,
      'a long-running service is restarted whenever it exits; to run it once, set deploy.mode to replicated-job',
    );
  if (mode === 'global') return { type: 'PerNode', after };
  return { type: 'Service', replicas: count, after, update: updateOf(service, storage) };
}

function conditionOf({ at, service, condition }: Dependency, { services, warn }: Project): string {
  if (condition === 'service_completed_successfully') return 'Complete';
  if (condition === 'service_started') return 'Started';
  if (!services.find(({ name }) => name === service)?.healthCheck)
    warn(at, `${service} has no healthcheck in this file, so it counts as healthy as soon as it runs`);
  return 'Ready';
}

/**
 * By default, an update surges only if the service has a health check, and never if both tasks would write the same
 * data or use the host network.
 */
function updateOf(service: ComposeService, { project, claims, binds }: ProjectStorage): Json {
  const { deploy, healthCheck, mounts, fields } = service;
  const isExclusive =
    usesHostNetwork(service) ||
    mounts.some(
      (mount) => !mount.readOnly && (claims.names.has(mount) || binds.get(mount)?.type === 'hostPath'),
    );
  if (isExclusive && fields.deploy && deploy.updateOrder === 'start-first')
    project.warn(
      fields.deploy,
      'start-first has no effect on a service that writes to a volume or uses the host network',
    );
  const step = deploy.updateParallelism === 0 ? '100%' : deploy.updateParallelism;
  const startsFirst = deploy.updateOrder ? deploy.updateOrder === 'start-first' : healthCheck !== undefined;
  return startsFirst && !isExclusive
    ? { maxSurge: step ?? 1, maxUnavailable: 0 }
    : compact({ maxUnavailable: step });
}
