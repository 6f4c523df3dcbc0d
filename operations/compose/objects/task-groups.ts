/**
 * Finds the services that run in one task. A service with `network_mode: service:NAME` becomes another container in
 * the task of that service, because only the containers of a task can share a network namespace.
 */
import type { Project } from '../file/project.ts';
import type { ComposeService, Dependency } from '../file/service.ts';

/** The services of one job. The first owns the network, and gives the job its name. */
export type TaskGroup = readonly [ComposeService, ...ComposeService[]];

/** Returns the service whose job runs the named service. */
export function taskOwnerOf(name: string, project: Pick<Project, 'services'>): ComposeService | undefined {
  const service = project.services.find((each) => each.name === name);
  return service?.network.type === 'shared' ? taskOwnerOf(service.network.owner.service, project) : service;
}

/** Returns the groups, each after those that it waits for. Throws if services cannot share a task. */
export function taskGroupsOf(project: Project): TaskGroup[] {
  const ordered = new Map<ComposeService, TaskGroup>();
  const visit = (owner: ComposeService, trail: readonly ComposeService[]): void => {
    if (ordered.has(owner)) return;
    const guests = project.services.filter(
      (each) => each !== owner && taskOwnerOf(each.name, project) === owner,
    );
    const group: TaskGroup = [owner, ...guests];
    if (guests.length > 0) checkGroup(group, project);
    for (const { at, service } of outsideDependencies(group)) {
      const other = taskOwnerOf(service, project)!;
      if (trail.includes(other))
        throw at.error(
          `dependency cycle: the services in the network of ${other.name} start together, and wait for ${owner.name}`,
        );
      visit(other, [...trail, other]);
    }
    ordered.set(owner, group);
  };
  for (const service of project.services) if (service.network.type !== 'shared') visit(service, [service]);
  return [...ordered.values()];
}

export function outsideDependencies(group: TaskGroup): Dependency[] {
  return group
    .flatMap(({ dependencies }) => dependencies)
    .filter(({ service }) => !group.some(({ name }) => name === service));
}

function checkGroup(group: TaskGroup, { services, warn }: Project): void {
  const [owner, ...guests] = group;
  const together = `the services in the network of ${owner.name} run in one task`;
  for (const { fields, deploy } of group) {
    const at = fields.deploy ?? fields.scale;
    if (at && (deploy.mode !== 'replicated' || deploy.replicas !== 1))
      throw at.error(`${together}, so each must have one replica`);
  }
  for (const waiting of services)
    for (const { at, service, condition } of waiting.dependencies) {
      const isInside = group.includes(waiting) && service !== owner.name;
      if (
        condition === 'service_completed_successfully' &&
        !isInside &&
        group.some(({ name }) => name === service)
      )
        throw at.error(`${together}, which does not complete; use service_started or service_healthy`);
    }
  for (const { fields, extension } of guests) {
    const [misplaced] = Object.values(extension.fields);
    if (misplaced) throw misplaced.error(`${together}; move this key to ${owner.name}`);
    warn(fields.network_mode!, `${together}, so they are updated together, and are healthy only together`);
  }
}
