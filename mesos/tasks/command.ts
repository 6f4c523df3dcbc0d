/** What a container runs: Mesos' CommandInfo as a command line. Pure. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { CommandInfo, ContainerInfo } from '../../client/mesos/messages.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';
import { exactly } from './exact-words.ts';
import { imageOf } from './image.ts';

export type Run = Pick<Container, 'command' | 'args' | 'workingDir'>;

export const shell = ['/bin/sh', '-c'];

/** Only a shell can tell whether the image has a directory for its programs; where it has none, the sandbox is meant. */
const intoSandbox = '[ "$PWD" != / ] || cd "$MESOS_SANDBOX"; ';

/** With an image, what is not said is the image's. */
export function runOf(command: CommandInfo, container?: ContainerInfo): Run {
  const hasImage = imageOf(container) !== undefined;
  const { value } = command;
  if (hasImage && container?.type !== 'DOCKER' && value !== undefined && (command.shell ?? true))
    return { command: [...shell, exactly(`${intoSandbox}${value}`)] };
  const { command: program, args } = wordsOf(command, container);
  return {
    ...(program ? { command: program.map(exactly) } : {}),
    ...(args ? { args: args.map(exactly) } : {}),
    ...(hasImage ? {} : { workingDir: sandboxPath }),
  };
}

function wordsOf(command: CommandInfo, container?: ContainerInfo): Omit<Run, 'workingDir'> {
  const { value, arguments: words = [] } = command;
  if (command.shell ?? true) return value === undefined ? {} : { command: [...shell, value] };
  // Docker's entry point stands before whatever is said.
  if (container?.type === 'DOCKER') return argumentsOnly(value === undefined ? words : [value, ...words]);
  if (value === undefined) return argumentsOnly(words);
  // As for exec(3), the first is what the program is called, and no argument.
  return { command: [value, ...words.slice(1)] };
}

function argumentsOnly(args: string[]): Omit<Run, 'workingDir'> {
  return args.length > 0 ? { args } : {};
}
