/** Collects what a service asks of its container and the Pod spec cannot express. The agent applies it. */
import type { ContainerSettings } from '../../../api/kinds/tasks/container-settings.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import { compact, type Json, objectName } from './compose-object.ts';
import { awaitedConditions, retriesOf } from './job-policy.ts';
import { hostGatewayNames } from './network.ts';
import { namedUser } from './security.ts';
import type { TaskGroup } from './task-groups.ts';

export function containerSettings(service: ComposeService, group: TaskGroup, project: Project): Json {
  const { fields, ulimits, devices, dependencies } = service;
  const [owner] = group;
  return compact({
    retries: retriesOf(service, group, project),
    user: group.length > 1 ? namedUser(service) : undefined,
    groups: fields.group_add?.texts(),
    ulimits,
    devices: devices.map(({ target, permissions }) => ({ mountPath: target, permissions })),
    noExecMounts: service.mounts.filter(({ noExec }) => noExec).map(({ target }) => target),
    after: dependencies
      .filter((dependency) => group.some(({ name }) => name === dependency.service))
      .map((each) => ({ container: objectName(each.service), condition: awaitedConditions[each.condition] })),
    writableNameFiles: !fields.read_only?.flag() || undefined,
    ownResolvers: Boolean(owner.fields.dns?.list().length) || undefined,
    hostGatewayNames: hostGatewayNames(owner),
  } satisfies Record<keyof ContainerSettings, unknown>);
}
