/** `gantry apply --wait`: follows the applied jobs and FleetDeployments until they roll out, finish or fail. */
import { isKind } from '../../api/kinds/health/related.ts';
import { FleetDeployment } from '../../api/kinds/resources.ts';
import { type AnyObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { awaitedNames, isGantryJob } from '../../operations/apply/job-order.ts';
import type { Fetched } from '../../operations/objects/object-source.ts';
import { workloadProgress } from '../../operations/watch/workload-progress.ts';
import type { CommandContext } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import { follow, followJob } from './follow-job.ts';

/**
 * Returns the exit code. Jobs that `spec.after` connects are followed concurrently, so that each shows what it
 * waits for and a failure shows at once. The others take turns, which limits the requests for a large manifest.
 */
export async function followApplied(
  context: CommandContext,
  client: Client,
  { applied, deadlineMs }: { applied: readonly Fetched[]; deadlineMs: number },
): Promise<number> {
  const objects = applied.map(({ object }) => object);
  const jobs = new Map(objects.filter(isGantryJob).map((job) => [keyOf(job), job]));
  const connected = new Set(
    [...jobs].flatMap(([key, job]) =>
      awaitedNames(job).flatMap((name) => [key, `${job.metadata.namespace}/${name}`]),
    ),
  );
  const remainingMs = (): number => Math.max(0, deadlineMs - context.clock.monotonicMs());
  const followed = new Map<string, Promise<number>>();
  const followEach = (some: readonly AnyObject[]): Promise<number> =>
    eachReported(context, some, ({ metadata }) =>
      followJob(context, client, {
        key: metadata,
        generation: metadata.generation,
        timeoutMs: remainingMs(),
        followed,
        applied,
      }),
    );
  for (const [key, job] of jobs) if (connected.has(key)) followed.set(key, followEach([job]));
  const others = followEach([...jobs.values()].filter((job) => !connected.has(keyOf(job))));
  const fleets = eachReported(
    context,
    objects.filter((object) => isKind(object, FleetDeployment)),
    ({ metadata }) =>
      follow(context, client, {
        name: `fleetdeployment/${metadata.name}`,
        progress: async () => workloadProgress(await client.get(FleetDeployment, metadata)),
        timeoutMs: remainingMs(),
      }),
  );
  return Math.max(...(await Promise.all([others, fleets, ...followed.values()])));
}
