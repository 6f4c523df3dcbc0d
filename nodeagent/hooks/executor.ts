/** For an executor: where it finds this agent, which its environment names. */

import { messageOf } from '../../lib/errors.ts';
import type { StartHook } from './hook.ts';

export const executorHook: StartHook = async ({ node, record }) => {
  const { executorOf, hostNetwork = true } = record.task.spec;
  if (!executorOf) return undefined;
  const reason = 'ExecutorNotServed';
  if (!node.executors) return { reason, message: `node ${node.name} serves no executors` };
  if (!hostNetwork)
    return {
      reason,
      message: 'an executor needs the network of its node (hostNetwork: false): its agent is on loopback',
    };
  try {
    await node.executors.open(record);
    return undefined;
  } catch (error) {
    return { reason, message: messageOf(error) };
  }
};
