/** What the dashboard reads and does for one person: by the commands of this program, in that person's session. */

import type { CommandContext } from '../../cli/command.ts';
import { openExec } from '../../cli/tasks/task-exec.ts';
import type { Viewer } from '../../cluster/options.ts';
import { allowedActions, runAction } from './actions.ts';
import { happeningsOf } from './happenings.ts';

/** The best that the container has. */
const shell = {
  command: ['sh', '-c', 'command -v bash >/dev/null && exec bash; exec sh'],
  stdin: true,
  tty: true,
  stdout: true,
  stderr: false,
};
const dayMs = 86_400_000;

export async function viewerIn(context: CommandContext): Promise<Viewer> {
  const session = await context.session();
  const { clock, signal } = context;
  return {
    client: session.client,
    timeline: (about) => happeningsOf(session, { ...about, from: clock.now() - dayMs }, signal),
    allowedActions: (about) => allowedActions(context, about),
    openShell: ({ namespace, task, container }) =>
      openExec({ ...session, namespace }, { task, container }, shell),
    runAction: (action, watcher) => runAction(context, action, watcher),
  };
}
