/** `gantry trigger`: starts a run of a CronJob or CronWorkflow immediately. */
import { triggerRun } from '../../operations/jobs/trigger.ts';
import { namedObjects } from '../../operations/objects/object-source.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';

export const trigger: CommandFunction = async (context, args) => {
  const { io, clock, session } = context;
  const connected = await session();
  const { client } = connected;
  return eachReported(context, await namedObjects(args, connected), async ({ resource, key }) => {
    const { kind, metadata } = await triggerRun(client, { resource, key, nowMs: clock.now() });
    io.out(`${kind.toLowerCase()}/${metadata.name} created\n`);
  });
};
