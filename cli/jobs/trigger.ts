/** `gantry trigger`: creates a Job from a CronJob immediately, regardless of its schedule. */
import { cronJobDraft } from '../../api/kinds/jobs/cron-job-draft.ts';
import { CronJob, Job } from '../../api/kinds/resources.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { namedObjects } from '../../operations/objects/object-source.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';

export const trigger: CommandFunction = async (context, args) => {
  const { io, clock, session } = context;
  const connected = await session();
  const { client } = connected;
  return eachReported(context, await namedObjects(args, connected), async ({ resource, key }) => {
    if (resource.kind !== CronJob.kind)
      throw new UsageError(`only cron jobs can be triggered, not ${resource.plural}`);
    const { metadata, spec } = cronJobDraft(await client.get(CronJob, key), clock.now());
    const draft = { metadata: { ...metadata, generateName: `${key.name}-` }, spec };
    const job = await client.create(Job, draft, { fieldManager: 'gantry' });
    io.out(`job/${job.metadata.name} created\n`);
  });
};
