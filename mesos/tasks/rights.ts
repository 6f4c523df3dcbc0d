/** As whom a container runs, and what it may. Pure. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { ContainerInfo, TaskInfo } from '../../client/mesos/messages.ts';
import { type Launch, LaunchError } from './launch.ts';

type SecurityContext = NonNullable<Container['securityContext']>;

/** Users that every Linux calls the same. */
const knownUsers: Readonly<Record<string, number>> = { root: 0, nobody: 65_534 };

export function rightsOf({ command, container }: TaskInfo, launch: Launch): SecurityContext {
  const capabilities = capabilitiesOf(container);
  return {
    ...userOf(command?.user, container, launch),
    ...(container?.docker?.privileged ? { privileged: true } : {}),
    ...(capabilities ? { capabilities: { drop: ['ALL'], add: capabilities } } : {}),
  };
}

/** Docker asks the image; for all others, who launches them has a user, too. */
function userOf(
  own: string | undefined,
  container: ContainerInfo | undefined,
  { framework }: Launch,
): SecurityContext {
  if (container?.type === 'DOCKER') return {};
  const number = userNumber(own ?? framework.spec.user ?? '');
  if (number === knownUsers['nobody']) return { runAsUser: number, runAsGroup: number };
  if (number !== undefined) return { runAsUser: number };
  // Of the framework it is where its scheduler runs, which need not be a user of any node.
  if (!own) return {};
  throw new LaunchError(
    `command.user: nodes have no user ${JSON.stringify(own)}: say root, nobody or a number`,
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
