/**
 * Sets the container's command line. The task's command and args override the image's, with `$(VAR)`
 * references expanded. Must run after the environment hook.
 */
import { messageOf } from '../../lib/errors.ts';
import { commandLine } from '../images/image-config.ts';
import type { StartHook } from './hook.ts';
import { TextBudget, variablesOf, withVariables } from './variable-references.ts';

export const argumentsHook: StartHook = async ({ container, imageConfig, spec }) => {
  const variables = variablesOf(spec.env ?? []);
  const budget = new TextBudget();
  const written = (words?: string[]) => words?.map((word) => withVariables(word, variables, budget));
  const { command, args } = container;
  try {
    spec.args = commandLine({ command: written(command), args: written(args) }, imageConfig);
  } catch (error) {
    return { reason: 'CreateContainerConfigError', message: messageOf(error) };
  }
  return spec.args.length > 0
    ? undefined
    : {
        reason: 'ContainerCannotRun',
        message:
          'no command specified: set command or args on the container, or use an image that has an entrypoint',
      };
};
