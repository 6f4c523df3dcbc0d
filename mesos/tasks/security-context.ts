/** Builds a container's security context: its user, privileged mode and capabilities. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { ContainerInfo, TaskInfo } from '../../client/mesos/messages.ts';
import { type Launch, LaunchError } from './launch.ts';

type SecurityContext = NonNullable<Container['securityContext']>;

/** User names that have the same UID on every Linux distribution. */
const knownUsers: Readonly<Record<string, number>> = { root: 0, nobody: 65_534 };

export function securityContextOf({ command, container }: TaskInfo, launch: Launch): SecurityContext {
  const capabilities = capabilitiesOf(container);
  return {
    ...userOf(command?.user, container, launch),
    ...(container?.docker?.privileged ? { privileged: true } : {}),
    ...(capabilities ? { capabilities: { drop: ['ALL'], add: capabilities } } : {}),
  };
}

/**
 * Returns the user that the container runs as. A Docker container runs as the image's user. Any other
 * container runs as `command.user`, or as the framework's user if `command.user` is unset.
 */
function userOf(
  own: string | undefined,
  container: ContainerInfo | undefined,
  { framework }: Launch,
): SecurityContext {
  if (container?.type === 'DOCKER') return {};
  const number = userNumber(own ?? framework.spec.user ?? '');
  if (number === knownUsers['nobody']) return { runAsUser: number, runAsGroup: number };
  if (number !== undefined) return { runAsUser: number };
  // At this point, the user name has no known UID. That is an error only if the task set the name in
  // `command.user`. Otherwise the name is the framework's default user, and is ignored. That default comes
  // from the host that runs the framework's scheduler, so the user may not exist on any node.
  if (!own) return {};
  throw new LaunchError(
    `command.user: unknown user ${JSON.stringify(own)}; specify root, nobody or a numeric UID`,
  );
}

function userNumber(user: string): number | undefined {
  return /^\d+$/.test(user) ? Number(user) : Object.hasOwn(knownUsers, user) ? knownUsers[user] : undefined;
}

function capabilitiesOf(container: ContainerInfo | undefined): string[] | undefined {
  const { linux_info: linux = {} } = container ?? {};
  const given = linux.effective_capabilities ?? linux.capability_info ?? linux.bounding_capabilities;
  return given && (given.capabilities ?? []);
}
