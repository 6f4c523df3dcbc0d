/** `gantry trigger`: starts a run of a CronJob or CronWorkflow immediately, and optionally waits for its end. */
import { parseTimeout } from '../../lib/terminal/age.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { type Run, runName, runRollout } from '../../operations/jobs/run-progress.ts';
import { triggerRun } from '../../operations/jobs/trigger.ts';
import { namedObjects } from '../../operations/objects/object-source.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported, exitCodes, reportFailure } from '../output/failure.ts';
import { follow } from './follow-job.ts';

export interface TriggerOptions {
  wait?: boolean;
  timeout?: string;
}

export const trigger: CommandFunction<TriggerOptions> = async (context, args, { wait, timeout }) => {
  if (timeout !== undefined && !wait) throw new UsageError('--timeout requires --wait');
  const { io, clock, signal } = context;
  const timeoutMs = parseTimeout(timeout);
  const session = await context.session();
  const { client, namespaceFlag = '' } = session;
  const runs: Run[] = [];
  const code = await eachReported(context, await namedObjects(args, session), async ({ resource, key }) => {
    const run = await triggerRun(client, { resource, key, nowMs: clock.now() });
    io.out(`${runName(run)} created\n`);
    runs.push(run);
  });
  if (!wait) return code;
  const waitFor = async (run: Run): Promise<number> => {
    try {
      await follow(context, client, await runRollout({ client, clock, signal }, run, timeoutMs));
      return exitCodes.ok;
    } catch (error) {
      const failed = reportFailure(error, io);
      io.err(`See its output with: gantry logs ${runName(run)}${namespaceFlag}\n`);
      return signal.aborted ? exitCodes.interrupted : failed;
    }
  };
  return Math.max(code, ...(await Promise.all(runs.map(waitFor))));
};
