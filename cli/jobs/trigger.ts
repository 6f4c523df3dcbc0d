/** `gantry trigger`: starts a run of a CronJob, CronWorkflow or WorkflowTemplate, and optionally waits for its end. */
import { Workflow, WorkflowTemplate } from '../../api/kinds/resources.ts';
import { parseTimeout } from '../../lib/terminal/age.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { type Run, resourceOfRun, runName, triggerRun } from '../../operations/jobs/trigger.ts';
import { type Located, namedObjects } from '../../operations/objects/object-source.ts';
import { submitWorkflow } from '../../operations/workflows/submit.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported, exitCodes, reportFailure } from '../output/failure.ts';
import { oneObject } from '../workflows/one-object.ts';
import { watchWorkflow } from '../workflows/watch.ts';
import { printProgress } from './print-progress.ts';

export interface TriggerOptions {
  parameter?: string[];
  watch?: boolean;
  wait?: boolean;
  timeout?: string;
}

const isTemplate = ({ resource }: Located): boolean =>
  resource.group === WorkflowTemplate.group && resource.kind === WorkflowTemplate.kind;

export const trigger: CommandFunction<TriggerOptions> = async (context, args, options) => {
  const { parameter: assignments = [], watch, wait, timeout } = options;
  if (timeout !== undefined && !wait) throw new UsageError('--timeout requires --wait');
  // Node.js has already replaced each invalid byte of an argument with this character.
  const damaged = assignments.find((assignment) => assignment.includes('\uFFFD'));
  if (damaged !== undefined)
    throw new UsageError(
      `parameter ${damaged.split('=', 1)[0]}: the value is not valid UTF-8, or contains U+FFFD; encode it, for example with base64`,
    );
  const { io, clock, signal } = context;
  const timeoutMs = parseTimeout(timeout);
  const session = await context.session();
  const { client, namespaceFlag = '' } = session;
  const objects = await namedObjects(args, session);
  if (assignments.length > 0 && !objects.every(isTemplate))
    throw new UsageError('--parameter applies only to workflow templates');
  if (watch && (wait || objects.length > 1))
    throw new UsageError('--watch shows a single run, and cannot be combined with --wait');
  const runs: Run[] = [];
  const code = await eachReported(context, objects, async (located) => {
    const run = isTemplate(located)
      ? await submitWorkflow(client, await client.get(WorkflowTemplate, located.key), assignments)
      : await triggerRun(client, { ...located, nowMs: clock.now() });
    io.out(`${runName(run)} created\n`);
    runs.push(run);
  });
  if (watch && runs[0]?.kind === Workflow.kind) return watchWorkflow(context, runs[0] as Workflow);
  if (!wait && !watch) return code;
  const waitFor = async (run: Run): Promise<number> => {
    try {
      await printProgress(context, client, { resource: resourceOfRun(run), key: run.metadata, timeoutMs });
      return exitCodes.ok;
    } catch (error) {
      const failed = reportFailure(error, io);
      io.err(`See its output with: gantry logs ${runName(run)}${namespaceFlag}\n`);
      return signal.aborted ? exitCodes.interrupted : failed;
    }
  };
  return Math.max(code, ...(await Promise.all(runs.map(waitFor))));
};

/** An alias of `gantry trigger`, for which a name without a type is a WorkflowTemplate. */
export const submit: CommandFunction<TriggerOptions> = async (context, args, options) => {
  const { name } = await oneObject(args, WorkflowTemplate, await context.session());
  return trigger(context, [`${WorkflowTemplate.singular}/${name}`], options);
};
