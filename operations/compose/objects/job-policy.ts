/** Decides how a service's job runs: its type and size, what it waits for, and how it is updated. */
import { utilizationTargets } from '../../../api/kinds/jobs/job-state.ts';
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
  const { notify, priority, scale, release, fields } = service.extension;
  const common = { after, priorityClassName: priority, notify };
  const misplaced = fields.release ?? fields.scale;
  if (misplaced && !isReplicated(service, project))
    throw misplaced.error('does not apply to a service that runs once, or on every node');
  if (runsOnce(service, project)) {
    const backoffLimit = !restart || restart.policy === 'no' ? 0 : restart.maxRetries;
    return { type: 'Batch', completions: count, backoffLimit, ...common };
  }
  if (restart && (restart.policy === 'no' || restart.maxRetries !== undefined))
    project.warn(
      restart.at,
      'a long-running service is restarted whenever it exits; to run it once, set deploy.mode to replicated-job',
    );
  if (mode === 'global') return { type: 'PerNode', ...common };
  requireReservations(service);
  const update = compact({ ...updateOf(service, storage), release });
  return { type: 'Service', replicas: count, scale, ...common, update };
}

function isReplicated(service: ComposeService, project: Project): boolean {
  return service.deploy.mode === 'replicated' && !runsOnce(service, project);
}

function requireReservations({
  extension: { scale, fields },
  deploy: { reservations },
}: ComposeService): void {
  if (!scale || !fields.scale) return;
  const targets = utilizationTargets(scale);
  const missing =
    ('cpu' in targets && !reservations.cpus && 'cpus') ||
    ('memory' in targets && !reservations.memoryBytes && 'memory');
  if (missing)
    throw fields.scale.error(
      `the target is a percentage of what the service reserves; set deploy.resources.reservations.${missing}`,
    );
}

function conditionOf({ at, service, condition }: Dependency, { services, warn }: Project): string {
  if (condition === 'service_completed_successfully') return 'Complete';
  if (condition === 'service_started') return 'Started';
  if (!services.find(({ name }) => name === service)?.healthCheck)
    warn(at, `${service} has no healthcheck in this file, so it counts as healthy as soon as it runs`);
  return 'Ready';
}

/** Returns whether two versions of the service would write the same data, or use the same ports of a node. */
function isExclusive(service: ComposeService, { claims, binds }: ProjectStorage): boolean {
  return (
    usesHostNetwork(service) ||
    service.mounts.some(
      (mount) => !mount.readOnly && (claims.names.has(mount) || binds.get(mount)?.type === 'hostPath'),
    )
  );
}

/** Returns whether an update starts each new task before it stops an old one. */
export function startsFirst(service: ComposeService, storage: ProjectStorage): boolean {
  const { deploy, healthCheck, extension } = service;
  if (!isReplicated(service, storage.project) || isExclusive(service, storage)) return false;
  return deploy.updateOrder
    ? deploy.updateOrder === 'start-first'
    : Boolean(healthCheck ?? extension.release);
}

function updateOf(service: ComposeService, storage: ProjectStorage): Json {
  const { deploy, fields, extension } = service;
  const step = deploy.updateParallelism === 0 ? '100%' : deploy.updateParallelism;
  if (startsFirst(service, storage)) return { maxSurge: step ?? 1, maxUnavailable: 0 };
  const cause = isExclusive(service, storage)
    ? 'a service that writes to a volume or uses the host network'
    : 'a service with the update order stop-first';
  if (fields.deploy && deploy.updateOrder === 'start-first')
    storage.project.warn(fields.deploy, `start-first has no effect on ${cause}`);
  const sharesTraffic = extension.release?.steps.some(({ traffic, replicas }) =>
    /^\d{1,2}%$/.test(`${traffic ?? replicas}`),
  );
  if (extension.fields.release && sharesTraffic && (extension.scale?.min ?? deploy.replicas) === 1)
    throw extension.fields.release.error(
      `a step below 100% needs a second task, which ${cause} cannot have; for an automatic rollback alone, use "steps: [{replicas: 100%}]"`,
    );
  return compact({ maxUnavailable: step });
}
