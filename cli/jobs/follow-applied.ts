/** `gantry apply --wait`: follows the applied workloads until they roll out, finish or fail. */
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { awaitedNames, isGantryJob } from '../../operations/apply/job-order.ts';
import type { Fetched } from '../../operations/objects/object-source.ts';
import { rollsOutUnattended } from '../../operations/progress/readers.ts';
import type { CommandContext } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import { printProgress } from './print-progress.ts';

/**
 * Waits for the applied objects and returns the exit code. Jobs linked by `spec.after` are followed concurrently, so
 * that a failure shows at once. Other objects are followed in sequence, which limits the number of requests.
 */
export async function followApplied(
  context: CommandContext,
  client: Client,
  { applied, deadlineMs }: { applied: readonly Fetched[]; deadlineMs: number },
): Promise<number> {
  const jobs = new Map(
    applied.filter(({ object }) => isGantryJob(object)).map((job) => [keyOf(job.object), job]),
  );
  const connected = new Set(
    [...jobs].flatMap(([key, { object }]) =>
      awaitedNames(object).flatMap((name) => [key, `${object.metadata.namespace}/${name}`]),
    ),
  );
  const followed = new Map<string, Promise<number>>();
  const followEach = (some: readonly Fetched[]): Promise<number> =>
    eachReported(context, some, ({ resource, object: { metadata } }) =>
      printProgress(context, client, {
        resource,
        key: metadata,
        since: metadata.generation,
        timeoutMs: Math.max(0, deadlineMs - context.clock.monotonicMs()),
        concurrency: connected.size,
        followed,
        applied,
      }),
    );
  for (const [key, job] of jobs) if (connected.has(key)) followed.set(key, followEach([job]));
  const otherJobs = followEach([...jobs.values()].filter(({ object }) => !connected.has(keyOf(object))));
  const workloads = followEach(
    applied.filter(({ object }) => !isGantryJob(object) && rollsOutUnattended(object)),
  );
  return Math.max(...(await Promise.all([otherJobs, workloads, ...followed.values()])));
}
