/**
 * Translates the supported `docker run` options in a Mesos ContainerInfo, in two passes. The first pass
 * converts options that have an equivalent in the Mesos TaskInfo, such as `--env`. The second pass applies
 * the other options to the container spec that is built from that TaskInfo.
 */

import { escapeVariables } from '../../api/kinds/tasks/escape-variables.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { ContainerInfo, TaskInfo } from '../../client/mesos/messages.ts';
import { LaunchError } from './launch.ts';

type SecurityContext = NonNullable<Container['securityContext']>;

/** Maps short option names to their long names. */
const longNames: Readonly<Record<string, string>> = {
  e: 'env',
  v: 'volume',
  u: 'user',
  w: 'workdir',
  h: 'hostname',
  l: 'label',
  net: 'network',
};

/** The Docker options that Gantry ignores, because they affect only Docker's own bookkeeping. */
const meaningless: ReadonlySet<string> = new Set(['label', 'name', 'rm', 'log-driver', 'log-opt', 'restart']);

type TaskParameter = (info: TaskInfo, value: string) => TaskInfo;

const taskParameters: Readonly<Record<string, TaskParameter>> = {
  env: ({ command = {}, ...info }, value) => {
    const [name = '', text = ''] = value.split(/=(.*)/s, 2);
    const { variables = [] } = command.environment ?? {};
    return {
      ...info,
      command: { ...command, environment: { variables: [...variables, { name, value: text }] } },
    };
  },
  volume: (info, value) => {
    const [first = '', second, mode] = value.split(':');
    const paths =
      second === undefined ? { container_path: first } : { host_path: first, container_path: second };
    const volume = { ...paths, mode: mode === 'ro' ? ('RO' as const) : ('RW' as const) };
    return withContainer(info, ({ volumes = [] }) => ({ volumes: [...volumes, volume] }));
  },
  hostname: (info, hostname) => withContainer(info, () => ({ hostname })),
  network: (info, value) => {
    const network = ({ host: 'HOST', none: 'NONE' } as const)[value] ?? 'BRIDGE';
    return withContainer(info, ({ docker }) => ({ docker: { image: '', ...docker, network } }));
  },
};

type ContainerParameter = (container: Container, value: string) => Partial<Container>;

const containerParameters: Readonly<Record<string, ContainerParameter>> = {
  'cap-add': (container, name) => withCapability(container, 'add', name),
  'cap-drop': (container, name) => withCapability(container, 'drop', name),
  user: (container, value) => {
    const [user = '', group] = value.split(':').map(Number);
    if (Number.isNaN(user))
      throw new LaunchError(`--user=${value}: user names are not supported; specify a numeric UID`);
    return withSecurityContext(container, {
      runAsUser: Number(user),
      ...(group === undefined ? {} : { runAsGroup: group }),
    });
  },
  workdir: (_, workingDir) => ({ workingDir }),
  entrypoint: (_, program) => ({ command: [escapeVariables(program)] }),
  'read-only': (container, value) =>
    withSecurityContext(container, { readOnlyRootFilesystem: value !== 'false' }),
  privileged: (container, value) => withSecurityContext(container, { privileged: value !== 'false' }),
  tty: (_, value) => ({ tty: value !== 'false' }),
};

/**
 * Converts the task's `docker run` options to the equivalent fields of its Mesos TaskInfo, where such fields
 * exist. Throws LaunchError for an unsupported option.
 */
export function applyTaskParameters(info: TaskInfo): TaskInfo {
  return parametersOf(info).reduce((changed, { key, value, path }) => {
    if (meaningless.has(key) || Object.hasOwn(containerParameters, key)) return changed;
    const convert = Object.hasOwn(taskParameters, key) ? taskParameters[key] : undefined;
    if (convert) return convert(changed, value);
    throw new LaunchError(
      `${path}.key: the Docker option --${key} is not supported, because nodes do not run Docker`,
    );
  }, info);
}

export function applyContainerParameters(container: Container, info: TaskInfo): Container {
  const changed = { ...container };
  for (const { key, value } of parametersOf(info))
    if (Object.hasOwn(containerParameters, key))
      Object.assign(changed, containerParameters[key]?.(changed, value));
  return changed;
}

function parametersOf({ container }: TaskInfo): { key: string; value: string; path: string }[] {
  return (container?.docker?.parameters ?? []).map(({ key, value }, at) => {
    const name = key.replace(/^-+/, '');
    return { key: longNames[name] ?? name, value, path: `container.docker.parameters[${at}]` };
  });
}

function withContainer(
  info: TaskInfo,
  change: (container: ContainerInfo) => Partial<ContainerInfo>,
): TaskInfo {
  const container: ContainerInfo = info.container ?? { type: 'DOCKER' };
  return { ...info, container: { ...container, ...change(container) } };
}

function withSecurityContext({ securityContext }: Container, changes: SecurityContext): Partial<Container> {
  return { securityContext: { ...securityContext, ...changes } };
}

function withCapability(container: Container, way: 'add' | 'drop', name: string): Partial<Container> {
  const { capabilities = {} } = container.securityContext ?? {};
  return withSecurityContext(container, {
    capabilities: { ...capabilities, [way]: [...(capabilities[way] ?? []), name] },
  });
}
