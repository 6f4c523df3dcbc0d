/** Starts a command in a container of a task, and returns the stream to it. */
import { Task } from '../../api/kinds/resources.ts';
import { type ExecRequest, execQuery } from '../../api/meta/streams/stream-requests.ts';
import { objectPath } from '../../client/resource-path.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';

export interface ExecTarget {
  task: string;
  container: string | undefined;
}

/**
 * Opens the exec stream. Throws the API server's error if the task or container does not exist, or permission
 * is denied.
 */
export function openExec(
  { openStream, namespace }: { openStream: (path: string) => Promise<ChannelSocket>; namespace: string },
  { task, container }: ExecTarget,
  request: ExecRequest,
): Promise<ChannelSocket> {
  const query = execQuery(request);
  if (container !== undefined) query.set('container', container);
  return openStream(`${objectPath(Task, { namespace, name: task }, 'exec')}?${query}`);
}
