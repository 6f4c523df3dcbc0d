/** Sends a release to a node's agent, and reads the result of its upgrade (nodeagent/release-requests.ts). */
import { createReadStream } from 'node:fs';
import type { Node } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { readBody } from '../../api/meta/bounded-body.ts';
import type { requestNode } from '../../client/transport/node-request.ts';
import type { Clock } from '../../lib/clock.ts';
import { growingInterval, poll } from '../../lib/poll.ts';
import type { ReleaseOutcome } from '../../nodeagent/release-requests.ts';

export interface AgentAccess {
  requestAgent: (node: Node, request: Parameters<typeof requestNode>[2]) => ReturnType<typeof requestNode>;
  clock: Clock;
}

export interface PackedRelease {
  version: string;
  archive: string;
  size: number;
}

const pollMs = 500;
/**
 * How long to wait for a machine to report the result of its upgrade. This is longer than a machine needs to
 * try the new build, its etcd and its supervisor, and then roll back (upgrade-machine.ts).
 */
const outcomeTimeoutMs = 480_000;

/** Uploads the release to a node, and returns the result once the node's upgrade has finished. */
export async function upgradeNode(
  node: Node,
  { version, archive, size }: PackedRelease,
  access: AgentAccess,
): Promise<ReleaseOutcome> {
  const { name } = node.metadata;
  const path = `/release?version=${encodeURIComponent(version)}`;
  const body = createReadStream(archive);
  const response = await access
    .requestAgent(node, { method: 'PUT', path, length: size, body })
    .catch((error: unknown) => {
      if (!(error instanceof ApiError)) throw error;
      throw new ApiError(error.reason, `node ${name} was not upgraded: ${error.message}`, {}, error);
    });
  response.resume();
  const finalOutcome = async (): Promise<ReleaseOutcome | false> => {
    const outcome = await outcomeOn(node, access);
    return outcome?.version === version && outcome.state !== 'trying' && outcome;
  };
  const outcome = await poll(finalOutcome, {
    clock: access.clock,
    intervalMs: growingInterval(pollMs),
    timeoutMs: outcomeTimeoutMs,
  });
  if (outcome) return outcome;
  throw new ApiError(
    'Timeout',
    `node ${name} did not report the result of its upgrade; check the node before you continue`,
  );
}

/** Returns the node's latest upgrade result, or undefined while its agent is restarting. */
export async function outcomeOn(
  node: Node,
  { requestAgent }: AgentAccess,
): Promise<ReleaseOutcome | undefined> {
  try {
    const answer = await requestAgent(node, { method: 'GET', path: '/release' });
    return JSON.parse((await readBody(answer, 1024 * 1024)).toString()) as ReleaseOutcome;
  } catch (error) {
    if (hasReason(error, 'ServiceUnavailable')) return undefined;
    throw error;
  }
}
