/** `gantry drain`: cordons nodes and evicts their tasks, one node after another. */
import { parseDuration, parseTimeout } from '../../lib/terminal/age.ts';
import { type DrainEvent, drainNode } from '../../operations/nodes/drain.ts';
import { drainEventMessages, drainedMessage } from '../../operations/nodes/drain-messages.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import { nodeNames } from './cordon.ts';

export interface DrainOptions {
  deadline?: string;
  timeout?: string;
  force?: boolean;
}

export const drain: CommandFunction<DrainOptions> = async (context, args, { deadline, timeout, force }) => {
  const { io, clock, signal } = context;
  const deadlineMs =
    deadline === undefined ? Number.POSITIVE_INFINITY : parseDuration(deadline, '--deadline');
  const timeoutMs = parseTimeout(timeout);
  const { client } = await context.session();
  const onEvent = (event: DrainEvent): void => {
    const { lines, isWarning } = drainEventMessages(event);
    for (const line of lines) io[isWarning ? 'err' : 'out'](`${line}\n`);
  };
  return eachReported(context, nodeNames(args), async (node) => {
    const result = await drainNode(
      { client, clock, signal, onEvent },
      { node, force, deadlineMs, timeoutMs },
    );
    io.out(`${drainedMessage(result)}\n`);
  });
};
