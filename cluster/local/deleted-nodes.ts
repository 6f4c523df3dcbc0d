/** Nodes of a local cluster that somebody deleted: their agents stay out, until `up` asks for the nodes again. */
import { Node } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { terminate } from '../host/process-identity.ts';
import type { PartsRecord } from '../supervisor.ts';
import { type ClusterRecord, ownNodes } from './cluster-home.ts';

const graceMs = 10_000;

/**
 * Ends those agents of `before` whose nodes are no more; the supervisor starts them again. One that was started since
 * has its node yet to make.
 */
export async function bringBackNodes(
  client: Client,
  record: ClusterRecord,
  { before, clock }: { before: PartsRecord; clock: Clock },
): Promise<void> {
  const present = new Set((await client.list(Node)).items.map(({ metadata }) => metadata.name));
  // What becomes of the machines of node pools, these decide.
  const agents = ownNodes(record).flatMap(({ name }) =>
    present.has(name) ? [] : (before.parts[`node-${name}`] ?? []),
  );
  await Promise.all(agents.map((agent) => terminate(agent, graceMs, clock)));
}
