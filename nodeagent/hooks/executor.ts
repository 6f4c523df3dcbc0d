/**
 * A container start hook for Mesos executors. It starts listening on the address at which the executor
 * connects to the agent. The executor reads that address from its environment variables.
 */

import { messageOf } from '../../lib/errors.ts';
import type { StartHook } from './hook.ts';

export const executorHook: StartHook = async ({ node, record }) => {
  const { executorOf, hostNetwork = true } = record.task.spec;
  if (!executorOf) return undefined;
  const reason = 'ExecutorNotServed';
  if (!node.executors) return { reason, message: `node ${node.name} does not support Mesos executors` };
  if (!hostNetwork)
    return {
      reason,
      message:
        'a Mesos executor cannot use hostNetwork: false, because it reaches the node agent on a loopback address',
    };
  try {
    await node.executors.open(record);
    return undefined;
  } catch (error) {
    return { reason, message: messageOf(error) };
  }
};
