/** Converts a Mesos CommandInfo to a container's command, arguments and working directory. */

import { escapeVariables } from '../../api/kinds/tasks/escape-variables.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { CommandInfo, ContainerInfo } from '../../client/mesos/messages.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';
import { imageOf } from './image.ts';

export type Run = Pick<Container, 'command' | 'args' | 'workingDir'>;

export const shell = ['/bin/sh', '-c'];

/**
 * A shell snippet that is prepended to shell commands. If the image sets no working directory, the snippet
 * runs `cd` into the Mesos sandbox directory. The check runs in the shell because the image's working
 * directory can be detected only inside the container.
 */
const intoSandbox = '[ "$PWD" != / ] || cd "$MESOS_SANDBOX"; ';

/** Returns the container's command fields. Unset fields default to those of the image, if there is one. */
export function runOf(command: CommandInfo, container?: ContainerInfo): Run {
  const hasImage = imageOf(container) !== undefined;
  const { value } = command;
  if (hasImage && container?.type !== 'DOCKER' && value !== undefined && (command.shell ?? true))
    return { command: [...shell, escapeVariables(`${intoSandbox}${value}`)] };
  const { command: program, args } = commandLineOf(command, container);
  return {
    ...(program ? { command: program.map(escapeVariables) } : {}),
    ...(args ? { args: args.map(escapeVariables) } : {}),
    ...(hasImage ? {} : { workingDir: sandboxPath }),
  };
}

function commandLineOf(command: CommandInfo, container?: ContainerInfo): Omit<Run, 'workingDir'> {
  const { value, arguments: words = [] } = command;
  if (command.shell ?? true) return value === undefined ? {} : { command: [...shell, value] };
  // For Docker containers, the command is passed as arguments to the image's entrypoint.
  if (container?.type === 'DOCKER') return argumentsOnly(value === undefined ? words : [value, ...words]);
  if (value === undefined) return argumentsOnly(words);
  // As in exec(3), the first element of `arguments` is the program name, so skip it.
  return { command: [value, ...words.slice(1)] };
}

function argumentsOnly(args: string[]): Omit<Run, 'workingDir'> {
  return args.length > 0 ? { args } : {};
}
