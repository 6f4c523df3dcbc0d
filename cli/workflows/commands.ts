/** `gantry submit`, `retry`, `stop`, `approve` and `reject`. */
import { Workflow, WorkflowTemplate } from '../../api/kinds/resources.ts';
import { UsageError } from '../../lib/usage-error.ts';
import {
  type ApprovalRequest,
  decideApproval,
  retryWorkflow,
  stopWorkflow,
} from '../../operations/workflows/actions.ts';
import { submitWorkflow } from '../../operations/workflows/submit.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { oneObject } from './one-object.ts';
import { watchWorkflow } from './watch.ts';

export const submit: CommandFunction<{ parameter?: string[]; watch?: boolean }> = async (
  context,
  args,
  options,
) => {
  // Node.js has already replaced each invalid byte of an argument with this character.
  const damaged = options.parameter?.find((assignment) => assignment.includes('\uFFFD'));
  if (damaged !== undefined)
    throw new UsageError(
      `parameter ${damaged.split('=', 1)[0]}: the value is not valid UTF-8, or contains U+FFFD; encode it, for example with base64`,
    );
  const session = await context.session();
  const { client } = session;
  const template = await client.get(WorkflowTemplate, await oneObject(args, WorkflowTemplate, session));
  const workflow = await submitWorkflow(client, template, options.parameter ?? []);
  context.io.out(`workflow/${workflow.metadata.name} created\n`);
  return options.watch ? watchWorkflow(context, workflow) : exitCodes.ok;
};

export const retry: CommandFunction<{ from?: string; watch?: boolean }> = async (context, args, options) => {
  const session = await context.session();
  const { client } = session;
  const workflow = await retryWorkflow(client, await oneObject(args, Workflow, session), options.from);
  context.io.out(`workflow/${workflow.metadata.name} retried\n`);
  return options.watch ? watchWorkflow(context, workflow) : exitCodes.ok;
};

export const stop: CommandFunction = async (context, args) => {
  const session = await context.session();
  const { metadata } = await stopWorkflow(session.client, await oneObject(args, Workflow, session));
  context.io.out(`workflow/${metadata.name} is stopping\n`);
  return exitCodes.ok;
};

export const approve = decisionCommand('Approved');
export const reject = decisionCommand('Rejected');

function decisionCommand(
  decision: ApprovalRequest['decision'],
): CommandFunction<Omit<ApprovalRequest, 'decision'>> {
  return async (context, args, { step, comment }) => {
    const session = await context.session();
    const key = await oneObject(args, Workflow, session);
    const name = await decideApproval(session, key, { decision, step, comment });
    context.io.out(`workflow/${key.name} step ${name} ${decision.toLowerCase()}\n`);
    return exitCodes.ok;
  };
}
