/** `gantry why` of a job that its queue does not let in, or not wholly: reads what the queue controller reads, and prints. */
import { Job } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { whyWaiting } from '../../controllers/queue/why-waiting.ts';
import type { Output } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { ifReadable } from '../live-cell.ts';
import { readQueueView } from './queue-view.ts';

export interface QueueWhyOptions {
  client: Client;
  job: ObjectKey;
  json: boolean;
  /** The message of the job's ReplicaFailure condition, for the JSON output. */
  replicaFailure?: string;
}

export async function whyQueued(
  { client, job: key, json, replicaFailure }: QueueWhyOptions,
  output: Output,
): Promise<number> {
  const job = await client.get(Job, key);
  const view = await ifReadable(readQueueView(client), output);
  const said = conditionOf(job.status.conditions, 'Admitted')?.message ?? '';
  const { message, ideas } = view ? whyWaiting(view, job) : { message: said, ideas: [] };
  if (json) {
    output.out(`${JSON.stringify({ job: keyOf(job), message, replicaFailure, ideas }, undefined, 4)}\n`);
    return 0;
  }
  output.out(`job ${keyOf(job)} waits: ${message}\n`);
  if (!view) return 0;
  if (ideas.length === 0) output.out('\nNo single change that was tried would let in more.\n');
  else {
    const rows = ideas.map(({ text, tasks: count }) => [`  ${text}`, `${count} tasks`]);
    output.out("\nIt would have more (each tried with the queue controller's own code)\n");
    output.out(formatTable(rows));
  }
  return 0;
}
