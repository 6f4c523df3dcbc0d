/**
 * Selects the OCI runtime of the task's RuntimeClass. Must run after the hook that assigns devices.
 *
 * Invariant: no container of such a task starts with another runtime, whatever the API server has admitted.
 */
import { gvisorCauses, isGvisor } from '../../api/kinds/tasks/gvisor.ts';
import type { Start, StartHook } from './hook.ts';

export const runtimeHandlerHook: StartHook = async (start) => {
  const { node, record, spec } = start;
  const { runtimeClassName, runtimeHandler: name } = record.task.spec;
  if (!runtimeClassName) return undefined;
  const handler = node.runtimeHandlers?.find((one) => one.name === name);
  if (!handler) {
    const message = `RuntimeClass ${runtimeClassName} needs the runtime handler ${name}, which node ${node.name} does not have; install it and restart the agent with the oci driver`;
    return { reason: 'RuntimeHandlerNotFound', message, isFinal: true };
  }
  spec.handler = handler;
  const message = isGvisor(name) ? gvisorProblem(start) : undefined;
  return message === undefined ? undefined : { reason: 'CreateContainerConfigError', message };
};

function gvisorProblem({ record, container, spec }: Start): string | undefined {
  if (spec.deviceEdits?.length) return 'devices such as GPUs are not supported under gVisor';
  const alone = { containers: [container], initContainers: [], ephemeralContainers: [] };
  // On the node's network, runsc would take the node's addresses.
  return gvisorCauses({ hostNetwork: true, ...record.task.spec, ...alone }, 'spec')[0]?.message;
}
