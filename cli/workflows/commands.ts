/** `gantry retry`, `stop`, `approve` and `reject`. */
import { Workflow } from '../../api/kinds/resources.ts';
import {
  type ApprovalRequest,
  decideApproval,
  retryWorkflow,
  stopWorkflow,
} from '../../operations/workflows/actions.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { oneObject } from './one-object.ts';
import { watchWorkflow } from './watch.ts';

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
