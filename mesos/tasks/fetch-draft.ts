/**
 * Converts the URIs of a Mesos CommandInfo to an init container that downloads them into the task's sandbox
 * directory. The init container uses the task's security context. It has no image, and a container without an
 * image sees the node's files.
 */

import { escapeVariables } from '../../api/kinds/tasks/escape-variables.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { formatBytes, resourceAmounts } from '../../api/meta/quantity.ts';
import type { TaskInfo, Uri } from '../../client/mesos/messages.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';
import { isOutboundVariable } from '../../lib/outbound/environment.ts';
import { LaunchError } from './launch.ts';
import { type SandboxPlace, sandboxMount } from './sandbox.ts';

/** The name of the program that downloads a Mesos task's URIs on the node. */
const program = 'gantry-fetch';

/**
 * The minimum memory limit for the init container that downloads a task's URIs. This limit may be higher than
 * the task's own limit. That is safe, because the main container starts only after the init container exits.
 */
const leastMemoryBytes = 256 * 1024 ** 2;

/**
 * Returns the init container that downloads the task's URIs before the `main` container starts. Returns
 * undefined if the task has no URIs.
 */
export function fetchDraft(
  { command: { uris = [] } = {} }: TaskInfo,
  main: Container,
  place: SandboxPlace,
): Container | undefined {
  if (uris.length === 0) return undefined;
  const words = uris.flatMap((uri, at) => fetchArguments(uri, `command.uris[${at}]`));
  // The task's own proxy and CA variables apply to its downloads.
  const env = (main.env ?? []).filter(({ name }) => isOutboundVariable(name));
  return {
    name: main.name === 'main' ? 'fetch' : `${main.name}-fetch`,
    command: [program, ...words.map(escapeVariables)],
    ...(env.length > 0 ? { env } : {}),
    workingDir: sandboxPath,
    volumeMounts: [sandboxMount(place)],
    terminationMessagePolicy: 'FallbackToLogsOnError',
    resources: requirementsBeside(main),
    ...(main.securityContext ? { securityContext: main.securityContext } : {}),
  };
}

/**
 * Returns the requests and limits of the init container that downloads a Mesos task's URIs. This container
 * requests no memory of its own. It runs before the main container, so it can use the memory that the main
 * container requests.
 */
function requirementsBeside({ resources }: Container): Container['resources'] {
  const { memory } = resourceAmounts(resources.limits);
  if (memory === undefined) return {};
  return {
    requests: { memory: '0' },
    limits: { memory: formatBytes(Math.max(memory, leastMemoryBytes)) },
  };
}

function fetchArguments(
  { value, executable, extract = true, cache, output_file: output }: Uri,
  path: string,
): string[] {
  const flags = [
    ...(executable ? ['--executable'] : extract ? ['--extract'] : []),
    ...(cache ? ['--cache'] : []),
    ...(output ? [`--output=${output}`] : []),
  ];
  const from = value.replace(/^file:\/\/(localhost)?(?=\/)/i, '');
  if (/^(https?:\/\/|\/)/i.test(from)) return [...flags, from];
  const scheme = /^[\w+.-]+(?=:)/.exec(value)?.[0] ?? value;
  throw new LaunchError(
    `${path}.value: cannot fetch from ${scheme}; use an http or https URL, or an absolute path on the node`,
  );
}
