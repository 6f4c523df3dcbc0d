/**
 * `gantry attach`: connects to the output and, optionally, the input of a running container. The container
 * keeps running after the user detaches.
 */
import { Task } from '../../api/kinds/resources.ts';
import { attachQuery } from '../../api/meta/streams/stream-requests.ts';
import { objectPath } from '../../client/resource-path.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { taskNamed } from '../../operations/objects/task-name.ts';
import { logSources } from '../../operations/watch/task-logs.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import type { Session } from '../session.ts';
import { detachable } from './detach-keys.ts';
import { runInTerminal, type StreamOptions } from './task-exec.ts';

/**
 * Whether a container accepts stdin and has a terminal. The container's spec sets both, and they cannot
 * change after the container is created.
 */
interface ContainerStreams {
  container: string;
  stdin: boolean;
  tty: boolean;
}

export const attach: CommandFunction<StreamOptions> = async (context, [word = ''], options) => {
  const { terminal, io } = context;
  const session = await context.session();
  const task = await taskNamed(word, session);
  const own = await containerStreams(session, task, options.container);
  if (options.stdin && !own.stdin)
    io.err(
      `container ${own.container} does not accept input (its spec does not set stdin: true); ignoring --stdin\n`,
    );
  if (options.tty && !own.tty)
    io.err(`container ${own.container} has no terminal (its spec does not set tty: true)\n`);
  const stdin = options.stdin === true && own.stdin;
  const tty = options.tty === true && own.tty && terminal.isInteractive;
  const stream = await openAttach(session, task, { ...own, stdin, tty });
  if (tty) io.err("If you don't see a prompt, press Enter. Press Ctrl-P Ctrl-Q to detach.\n");
  let detached = false;
  const detach = (): void => {
    detached = true;
    stream.close();
  };
  try {
    const input = tty ? detachable(terminal.input, detach) : terminal.input;
    return await runInTerminal(context, stream, { tty, input: stdin ? input : undefined });
  } catch (error) {
    if (context.signal.aborted || detached) return exitCodes.ok;
    throw error;
  }
};

async function containerStreams(
  { client, namespace }: Session,
  name: string,
  container: string | undefined,
): Promise<ContainerStreams> {
  const task = await client.get(Task, { namespace, name });
  const [source] = logSources(task, { all: false, ...(container === undefined ? {} : { container }) });
  const { containers, initContainers = [], ephemeralContainers = [] } = task.spec;
  const all = [...containers, ...initContainers, ...ephemeralContainers];
  const { stdin = false, tty = false } = all.find((each) => each.name === source?.container) ?? {};
  return { container: source?.container ?? '', stdin, tty };
}

function openAttach(
  { openStream, namespace }: Session,
  task: string,
  { container, stdin, tty }: ContainerStreams,
): Promise<ChannelSocket> {
  const query = attachQuery({ stdin, tty, stdout: true, stderr: !tty });
  query.set('container', container);
  return openStream(`${objectPath(Task, { namespace, name: task }, 'attach')}?${query}`);
}
