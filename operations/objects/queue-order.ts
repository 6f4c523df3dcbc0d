/** Orders the deletion of several Queues, because the API server refuses to delete a queue that has children. */
import { Queue } from '../../api/kinds/resources.ts';
import { QueueTree } from '../../api/kinds/scheduling/queue-tree.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Located } from './object-source.ts';

/** Moves each Queue before its ancestors. All other objects keep their places. */
export async function childQueuesFirst(client: Client, objects: Located[]): Promise<Located[]> {
  const isQueue = ({ resource }: Located): boolean =>
    resource.group === Queue.group && resource.kind === Queue.kind;
  const queues = objects.filter(isQueue);
  if (queues.length < 2) return objects;
  const stored = await client.list(Queue).catch(undefinedIf('Forbidden'));
  const outline = new QueueTree(stored?.items ?? []).outline();
  const depths = new Map(outline.map(({ queue, depth }) => [queue.metadata.name, depth]));
  queues.sort((left, right) => (depths.get(right.key.name) ?? 0) - (depths.get(left.key.name) ?? 0));
  return objects.map((object) => (isQueue(object) ? queues.shift()! : object));
}
