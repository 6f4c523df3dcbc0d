/** For a Mesos executor, opens the agent endpoint that the executor finds in its environment variables. */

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
