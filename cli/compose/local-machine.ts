/** Prepares the machine of a local cluster for a Compose project: the directories that it mounts, and its ports. */
import { chmodSync, existsSync, mkdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Service } from '../../api/kinds/resources.ts';
import { hostPortsAnnotation, parseHostPorts } from '../../api/kinds/services/host-ports.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { nodePlaces } from '../../cluster/local/cluster-home.ts';
import { conflicts, type PortState, readPortStates } from '../../cluster/local/host-ports/port-states.ts';
import { awaitHostPorts, checkHostPort, enableHostPorts } from '../../cluster/local/host-ports/publish.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Value } from '../../operations/compose/file/value.ts';
import { listProjectObjects } from '../../operations/compose/live-objects.ts';
import type { Conversion } from '../../operations/compose/objects/convert.ts';
import { publishedThrough } from '../../operations/compose/objects/local-cluster.ts';
import type { CommandContext } from '../command.ts';
import type { LocalTarget } from './local-target.ts';

type WantedPort = PortState & { at: Value };

/** Throws if the project cannot run on this machine. */
export async function checkMachine(
  context: CommandContext,
  conversion: Conversion,
  { home, record }: LocalTarget,
): Promise<void> {
  if (record.nodes.length > 0 && !record.bridge)
    throw new ApiError(
      'BadRequest',
      "the services of a Compose file need their own addresses and DNS, which this local cluster lacks; on Linux, 'gantry up' says what they need",
    );
  const session = await context.session();
  const ports = wantedPorts(conversion, session.namespace);
  if (ports.length === 0 || !record.serviceRange) return;
  const { defined } = await listProjectObjects(conversion.project, session);
  const own = defined
    .filter(({ resource }) => resource === Service)
    .map(({ object }) => object.metadata.name);
  const isOwn = ({ namespace, service }: PortState): boolean =>
    namespace === session.namespace && own.includes(service);
  const states = await readPortStates(home);
  for (const [index, { at, wanted }] of ports.entries()) {
    const earlier =
      wanted.hostPort > 0 && ports.slice(0, index).find((other) => conflicts(other.wanted, wanted));
    if (earlier) throw at.error(`port ${wanted.hostPort} is also published by ${earlier.at.origin.key}`);
    const problem = await checkHostPort(wanted, { states, isOwn });
    if (problem) throw at.error(`${problem}; free it, or publish another port`);
  }
  await enableHostPorts(home, context.clock);
}

/**
 * Waits until the project's ports are open on the machine, and returns them. Throws if one is not. Returns undefined
 * if the machine has no route to Services, as with a cluster without nodes.
 */
export async function openedPorts(
  context: CommandContext,
  conversion: Conversion,
  { home, record }: LocalTarget,
): Promise<PortState[] | undefined> {
  if (!record.serviceRange) return undefined;
  const ports = wantedPorts(conversion, (await context.session()).namespace);
  const states = await awaitHostPorts(home, ports, context);
  const failed = states.findIndex(({ problem }) => problem !== undefined);
  if (failed >= 0 && !context.signal.aborted) throw ports[failed]!.at.error(states[failed]!.problem!);
  for (const [index, state] of states.entries()) {
    const { hostPort } = state.wanted;
    const { port = hostPort } = state;
    if (hostPort !== 0 && port !== hostPort)
      conversion.project.warn(
        ports[index]!.at,
        `port ${hostPort} needs root, so it is published on port ${port}`,
      );
  }
  return states;
}

function wantedPorts({ objects, project }: Conversion, namespace: string): WantedPort[] {
  return objects.flatMap(({ object, at }) => {
    const written = publishedThrough(object, project).filter(({ protocol }) => protocol !== 'sctp');
    const ports = parseHostPorts(object.metadata.annotations?.[hostPortsAnnotation]) ?? [];
    return ports.map((wanted, index) => ({
      at: written[index]?.at ?? at,
      namespace,
      service: object.metadata.name,
      wanted,
    }));
  });
}

/** Creates the missing sources of bind mounts with mode 0755, as Docker does. */
export function createMountedDirectories({ hostPaths }: Conversion, { home, record }: LocalTarget): void {
  for (const { at, source } of hostPaths.filter((mount) => !existsSync(mount.source))) {
    // An agent redirects some missing paths to a directory of its own (design 0058), as it did for Compose files too.
    const redirected = record.nodes
      .map((node) => join(nodePlaces(home, node).rootDirectory, 'host', source))
      .find((path) => statSync(path, { throwIfNoEntry: false })?.isDirectory());
    if (redirected)
      throw at.error(
        `${source} does not exist, and earlier tasks kept its data in ${redirected}; move that directory to ${source}`,
      );
    try {
      createDirectory(source);
    } catch (error) {
      throw at.error(`cannot create the directory: ${messageOf(error)}`);
    }
  }
}

function createDirectory(path: string): void {
  if (existsSync(path)) return;
  createDirectory(dirname(path));
  mkdirSync(path);
  chmodSync(path, 0o755);
}
