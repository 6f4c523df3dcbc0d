/** `gantry drain`: cordons nodes and evicts their tasks, one node after another. */
import { parseDuration, parseTimeout } from '../../lib/terminal/age.ts';
import { type DrainEvent, type DrainRequest, drainNode } from '../../operations/nodes/drain.ts';
import { drainEventMessages, drainedMessage } from '../../operations/nodes/drain-messages.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import { nodeNames } from './cordon.ts';

export interface DrainOptions {
  deadline?: string;
  timeout?: string;
  force?: boolean;
  keepVolumes?: boolean;
}

export const drain: CommandFunction<DrainOptions> = async (context, args, options) => {
  const drainOne = await nodeDrainer(context, { ...options, volumes: 'used', avoid: nodeNames(args) });
  return eachReported(context, nodeNames(args), drainOne);
};

/** Checks the options, and returns a function that drains one node and prints the progress. */
export async function nodeDrainer(
  context: CommandContext,
  options: DrainOptions & Required<Pick<DrainRequest, 'volumes' | 'avoid'>> & Pick<DrainRequest, 'stopsIf'>,
): Promise<(node: string) => Promise<void>> {
  const { deadline, timeout, force, avoid, stopsIf } = options;
  const volumes = options.keepVolumes ? 'none' : options.volumes;
  const { io, clock, signal } = context;
  const deadlineMs =
    deadline === undefined ? Number.POSITIVE_INFINITY : parseDuration(deadline, '--deadline');
  const timeoutMs = parseTimeout(timeout);
  const { client } = await context.session();
  const onEvent = (event: DrainEvent): void => {
    const { lines, isWarning } = drainEventMessages(event);
    for (const line of lines) io[isWarning ? 'err' : 'out'](`${line}\n`);
  };
  return async (node) => {
    const result = await drainNode(
      { client, clock, signal, onEvent },
      { node, force, deadlineMs, timeoutMs, volumes, avoid, stopsIf },
    );
    io.out(`${drainedMessage(result)}\n`);
  };
}
