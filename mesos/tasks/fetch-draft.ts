/**
 * URIs of a CommandInfo, as a container that fetches them into the sandbox before the task starts. It has the rights of the
 * task, and sees those files of the node that every container without an image sees. Pure.
 */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { formatBytes, resourceAmounts } from '../../api/meta/quantity.ts';
import type { TaskInfo, Uri } from '../../client/mesos/messages.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';
import { exactly } from './exact-words.ts';
import { LaunchError } from './launch.ts';
import { type SandboxPlace, sandboxMount } from './sandbox.ts';

/** What nodes call the program. */
const program = 'gantry-fetch';

/** It is more than some tasks have, who run when it has ended. */
const leastMemoryBytes = 256 * 1024 ** 2;

/** Undefined where there is nothing to fetch. `main`: the container that is to have the files. */
export function fetchDraft(
  { command: { uris = [] } = {} }: TaskInfo,
  main: Container,
  place: SandboxPlace,
): Container | undefined {
  if (uris.length === 0) return undefined;
  const words = uris.flatMap((uri, at) => wordsOf(uri, `command.uris[${at}]`));
  return {
    name: main.name === 'main' ? 'fetch' : `${main.name}-fetch`,
    command: [program, ...words.map(exactly)],
    workingDir: sandboxPath,
    volumeMounts: [sandboxMount(place)],
    terminationMessagePolicy: 'FallbackToLogsOnError',
    resources: requirementsBeside(main),
    ...(main.securityContext ? { securityContext: main.securityContext } : {}),
  };
}

/** Nothing is set aside for it: the task has not begun to use its own. */
function requirementsBeside({ resources }: Container): Container['resources'] {
  const { memory } = resourceAmounts(resources.limits);
  if (memory === undefined) return {};
  return {
    requests: { memory: '0' },
    limits: { memory: formatBytes(Math.max(memory, leastMemoryBytes)) },
  };
}

function wordsOf(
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
    `${path}.value: ${scheme} is not fetched here: use http, https or a file of the node`,
  );
}
