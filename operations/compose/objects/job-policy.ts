/** Decides how a service's job runs: its type and size, what it waits for, and how it is updated. */
import { utilizationTargets } from '../../../api/kinds/jobs/job-state.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService, Dependency } from '../file/service.ts';
import { compact, type Json, objectName } from './compose-object.ts';
import { outsideDependencies, type TaskGroup, taskOwnerOf } from './task-groups.ts';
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

/** Returns whether the file says that the service runs to completion, which makes its job a Batch job. */
export function runsOnce(service: ComposeService, project: Project): boolean {
  return (
    service.deploy.mode === 'replicated-job' ||
    dependentsOf(service, project, 'service_completed_successfully').length > 0
  );
}

/**
 * Returns how often a failed container is restarted, with -1 for no limit. Returns undefined if the container is
 * restarted after every exit, or if a Batch job decides that.
 */
export function retriesOf(service: ComposeService, group: TaskGroup, project: Project): number | undefined {
  const { mode, restart } = service.deploy;
  if (group.length === 1 && runsOnce(service, project)) return undefined;
  const { ingress, release, scale } = service.extension;
  // As in Docker the default is "no", except for services whose settings only make sense if they keep running.
  const { policy = ingress || release || scale || mode === 'global' ? 'always' : 'no', maxRetries } =
    restart ?? {};
  if (restart && mode === 'global' && policy !== 'always')
    project.warn(restart.at, 'a global service is restarted whenever it exits');
  if (restart && policy === 'always' && maxRetries)
    project.warn(restart.at, 'the number of attempts applies only to on-failure');
  if (policy === 'always' || mode === 'global') return undefined;
  return policy === 'no' ? 0 : maxRetries || -1;
}

export function jobPolicyOf(group: TaskGroup, storage: ProjectStorage): Json {
  const [service] = group;
  const { project } = storage;
  const { mode, replicas, restart } = service.deploy;
  const count = replicas === 1 ? undefined : replicas;
  const after = afterOf(group, project);
  const { notify, priority, scale, release, fields } = service.extension;
  const common = { after, priorityClassName: priority, notify };
  const misplaced = fields.release ?? fields.scale;
  if (misplaced && !isReplicated(service, project))
    throw misplaced.error('does not apply to a service that runs once, or on every node');
  if (runsOnce(service, project)) {
    const backoffLimit = !restart || restart.policy === 'no' ? 0 : restart.maxRetries;
    return { type: 'Batch', completions: count, backoffLimit, ...common };
  }
  if (mode === 'global') return { type: 'PerNode', ...common };
  requireReservations(service);
  const update = compact({ ...updateOf(group, storage), release });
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

export const awaitedConditions = {
  service_started: 'Started',
  service_healthy: 'Ready',
  service_completed_successfully: 'Complete',
} as const;

function afterOf(group: TaskGroup, project: Project): Json[] {
  for (const { at, service, condition } of group.flatMap(({ dependencies }) => dependencies))
    if (
      condition === 'service_healthy' &&
      !project.services.find(({ name }) => name === service)?.healthCheck
    )
      project.warn(
        at,
        `${service} has no healthcheck in this file, so it counts as healthy as soon as it runs`,
      );
  const conditions = new Map<string, string>();
  for (const { service, condition } of outsideDependencies(group)) {
    const job = objectName(taskOwnerOf(service, project)?.name ?? service);
    // Several dependencies can lead to one job. The condition that is reached last counts.
    const reached = [conditions.get(job), awaitedConditions[condition]];
    conditions.set(job, Object.values(awaitedConditions).findLast((each) => reached.includes(each))!);
  }
  return [...conditions].map(([job, condition]) => ({ job, condition }));
}

/** Returns whether two versions of the service would write the same data, or use the same ports or devices of a node. */
function isExclusive(service: ComposeService, { claims, binds }: ProjectStorage): boolean {
  return (
    service.network.type === 'host' ||
    service.devices.length > 0 ||
    service.mounts.some(
      (mount) => !mount.readOnly && (claims.names.has(mount) || binds.get(mount)?.type === 'hostPath'),
    )
  );
}

/** Returns whether an update starts each new task before it stops an old one. */
export function startsFirst(group: TaskGroup, storage: ProjectStorage): boolean {
  const [service] = group;
  const { deploy, healthCheck, extension } = service;
  if (!isReplicated(service, storage.project) || group.some((each) => isExclusive(each, storage)))
    return false;
  return deploy.updateOrder
    ? deploy.updateOrder === 'start-first'
    : Boolean(healthCheck ?? extension.release);
}

function updateOf(group: TaskGroup, storage: ProjectStorage): Json {
  const [{ deploy, fields, extension }] = group;
  const step = deploy.updateParallelism === 0 ? '100%' : deploy.updateParallelism;
  if (startsFirst(group, storage)) return { maxSurge: step ?? 1, maxUnavailable: 0 };
  const cause = group.some((each) => isExclusive(each, storage))
    ? 'a service that writes to a volume or uses devices or the host network'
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
