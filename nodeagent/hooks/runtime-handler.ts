/**
 * Selects the OCI runtime of the task's RuntimeClass. Must run after the hook that assigns devices.
 *
 * Invariant: no container of such a task starts with another runtime, whatever the API server has admitted.
 */
import { isKubernetesPod } from '../../api/kinds/pods/pod-owner.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import type { StartHook } from './hook.ts';

export const runtimeHandlerHook: StartHook = async ({ node, record, container, spec, onEvent }) => {
  const { runtimeClassName, runtimeHandler: name } = record.task.spec;
  if (!runtimeClassName) return undefined;
  const handler = node.runtimeHandlers?.find((one) => one.name === name);
  if (!handler) {
    const message = `RuntimeClass ${runtimeClassName} needs the runtime handler ${name}, which node ${node.name} does not have; install it and restart the agent with the oci driver`;
    // A Pod stays pending, as in Kubernetes. A replacement would be bound to such a node again.
    return { reason: 'RuntimeHandlerNotFound', message, isFinal: !isKubernetesPod(record.task) };
  }
  spec.handler = handler;
  const type = runtimeTypeOf(name);
  const warning = await type.nodeWarning?.(handler);
  if (warning) onEvent('Warning', 'RuntimeDegraded', warning);
  const message = type.containerProblem?.(record.task.spec, container, spec);
  return message === undefined ? undefined : { reason: 'CreateContainerConfigError', message };
};
