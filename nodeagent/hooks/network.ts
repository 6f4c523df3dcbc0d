/**
 * Sets up the task's network namespace, unless it uses the host network. The namespace is created for the
 * first container and shared by all of them.
 */
import { networkRates } from '../../api/kinds/tasks/bandwidth.ts';
import { messageOf } from '../../lib/errors.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import { userRangeOf } from '../task/user-range.ts';
import type { StartHook } from './hook.ts';

export const networkHook: StartHook = async ({ driver, node, record, spec, tasks }) => {
  const {
    containers,
    initContainers = [],
    hostNetwork = true,
    hostUsers,
    offline = false,
  } = record.task.spec;
  if (hostNetwork) return undefined;
  if (!node.networks && driver === 'unconfined')
    return {
      reason: 'NetworkNotReady',
      message: `the task needs a network of its own (hostNetwork: false), but node ${node.name} runs tasks as plain processes; ${node.sharedMachine ? "run 'gantry down', and then 'gantry up' as root or after following the advice that it prints" : `the condition Unconfined in 'gantry describe node ${node.name}' says why it cannot run containers`}`,
    };
  if (!node.networks)
    return {
      reason: 'NetworkNotReady',
      message: `the task sets hostNetwork: false, but node ${node.name} cannot give tasks their own IP addresses; run its agent with --task-cidr; an external containerd (--cri-endpoint) does not support task IP addresses`,
    };
  const ports = [...containers, ...initContainers].flatMap((container) => container.ports ?? []);
  const hasUsers = !hostUsers && node.userNamespaces && node.userNamespaces.problem === undefined;
  const userRange =
    hasUsers && !runtimeTypeOf(spec.handler?.name).hasOwnKernel ? userRangeOf(record, tasks) : undefined;
  try {
    const rates = networkRates(record.task);
    const request = { ports, userRange, rates, offline };
    const { namespace, ...addresses } = await node.networks.ensure(record.uid, request);
    spec.networkNamespace = namespace;
    await node.policies?.protect(record, addresses);
    // Install the task's network policy rules before storing its addresses in the task record. Later
    // container starts assume that the rules are installed if the record has an address.
    Object.assign(record, addresses);
    return undefined;
  } catch (error) {
    return { reason: 'NetworkNotReady', message: messageOf(error) };
  }
};
