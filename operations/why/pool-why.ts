/** `gantry why nodepool/NAME`: why the pool has as many machines as it has, and what keeps it from what it is to have. */
import { wantedNodes } from '../../api/kinds/autoscaling/pool-size.ts';
import { NodePool } from '../../api/kinds/resources.ts';
import type { CommandContext } from '../../cli/command.ts';
import { machineRows } from '../../cli/describe/node-pool.ts';
import type { Client } from '../../client/client.ts';
import { formatTable } from '../../lib/terminal/table.ts';

export async function whyPool(
  { client, name, json }: { client: Client; name: string; json: boolean },
  { io, clock }: CommandContext,
): Promise<number> {
  const pool = await client.get(NodePool, { name });
  const { nodes, ready, reason, conditions = [], machines = [] } = pool.status;
  const wanted = wantedNodes(pool);
  const obstacles = conditions
    .filter((condition) => condition.status !== 'True')
    .map(({ type, reason: word, message }) => ({ type, reason: word, message }));
  const moving = machines.filter(({ phase, message }) => phase !== 'Joined' || message !== undefined);
  if (json) {
    const answer = { pool: name, nodes, ready, wanted, reason, obstacles, machines: moving };
    io.out(`${JSON.stringify(answer, undefined, 4)}\n`);
    return 0;
  }
  const count = nodes === wanted ? `${nodes}, as many as` : `${nodes} of the ${wanted} that`;
  io.out(`node pool ${name} has ${count} it is to have\n`);
  if (reason) io.out(`last change: ${reason}\n`);
  for (const { reason: word, message } of obstacles) io.out(`${word}: ${message}\n`);
  if (moving.length > 0) io.out(`\n${formatTable(machineRows(moving, clock.now()))}`);
  return 0;
}
