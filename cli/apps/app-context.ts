/** Connects a command to the operations on one application. */
import { printable } from '../../lib/terminal/output.ts';
import type { AppAccess } from '../../operations/apps/app-access.ts';
import type { CommandContext } from '../command.ts';

/** Progress goes to standard output, unless `stream` says otherwise. */
export async function appAccess(
  context: CommandContext,
  name: string,
  stream: 'out' | 'err' = 'out',
): Promise<AppAccess> {
  const { io, clock, signal } = context;
  const { client, discovery, namespace } = await context.session();
  const onProgress = (text: string): void => io[stream](printable(`${text}\n`, io));
  return {
    client,
    discovery,
    namespace,
    name: name.replace(/^(applications?|app)\//, ''),
    clock,
    signal,
    onProgress,
  };
}
