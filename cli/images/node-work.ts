/** Sends a long-running request to several nodes concurrently, and shows the progress of each. */
import type { Node } from '../../api/kinds/resources.ts';
import { ApiError, asApiError, type Status } from '../../api/meta/api-error.ts';
import type { NodeRequest } from '../../client/transport/node-request.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { lines } from '../../lib/terminal/lines.ts';
import { withProgress } from '../../lib/terminal/progress.ts';
import type { CommandContext } from '../command.ts';

export interface NodeWork<T> {
  /**
   * The nodes on which to perform an image operation, such as a pull. Nodes that store their images in the
   * same directory form one group. Only the first node of each group is contacted, because the others then
   * see the same images.
   */
  groups: readonly (readonly Node[])[];
  /** The subject of the request, such as an image name, for progress and error messages. */
  what: string;
  /**
   * Builds the HTTP request, such as an image upload. It is called once for every node that is contacted,
   * because a streamed request body can be sent only once.
   */
  request: () => NodeRequest;
  onDone: (answer: T, nodes: readonly Node[]) => void;
}

const groupsAtOnce = 4;

/**
 * Sends a request to the first node of each group. The nodes in a group share an image directory, so one
 * request covers them all. A failure in one group does not stop the others. If any request failed, throws one
 * ApiError at the end with all failure messages.
 */
export async function workOnNodes<T>(
  context: CommandContext,
  { groups, what, request, onDone }: NodeWork<T>,
): Promise<void> {
  const slots = new InFlightLimit(groupsAtOnce);
  const progress = new Map<string, string>();
  const describe = (): string =>
    `${what}: ${[...progress].map(([who, how]) => `${who} ${how}`).join('; ') || 'waiting for the nodes to report progress'}`;
  const one = async (nodes: readonly Node[]): Promise<void> => {
    const who = nodeNames(nodes);
    try {
      const answer = await requestWithProgress<T>(context, { node: nodes[0]!, request }, (how) =>
        progress.set(who, how),
      );
      onDone(answer, nodes);
    } finally {
      progress.delete(who);
    }
  };
  const results = await withProgress(context, describe, () =>
    Promise.allSettled(groups.map((nodes) => slots.run(() => one(nodes)))),
  );
  const failed = results.flatMap((result, index) =>
    result.status === 'rejected' ? [{ error: asApiError(result.reason), nodes: groups[index]! }] : [],
  );
  const [first] = failed;
  if (!first) return;
  const words = failed.map(({ error, nodes }) =>
    groups.length > 1 ? `${nodeNames(nodes)}: ${error.message}` : error.message,
  );
  throw new ApiError(first.error.reason, `${what}: ${words.join('; ')}`, first.error.details, first.error);
}

export function nodeNames(nodes: readonly Node[]): string {
  return nodes.map(({ metadata }) => metadata.name).join(',');
}

/**
 * Sends a request to a node agent and reads the response, which consists of JSON lines. The lines are
 * progress updates, followed by the result. Older agents send only the result.
 */
async function requestWithProgress<T>(
  context: CommandContext,
  { node, request }: { node: Node; request: () => NodeRequest },
  onProgress: (progress: string) => void,
): Promise<T> {
  const { requestNode } = await context.session();
  for await (const line of lines(await requestNode(node, request()))) {
    const responseLine = JSON.parse(line) as { progress?: string; error?: Status };
    if (responseLine.error) throw ApiError.fromStatus(responseLine.error, responseLine.error.code);
    if (responseLine.progress === undefined) return responseLine as T;
    onProgress(responseLine.progress);
  }
  throw new ApiError(
    'ServiceUnavailable',
    `node ${node.metadata.name} closed the connection before reporting whether the operation succeeded; check with 'gantry image list', and run the command again if needed`,
  );
}
