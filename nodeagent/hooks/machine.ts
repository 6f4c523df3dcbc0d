/** Sets the size and the users of the task's virtual machine, if its runtime boots one. */
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import { userRangeOf } from '../task/user-range.ts';
import type { StartHook } from './hook.ts';

export const machineHook: StartHook = async ({ record, spec, tasks }) => {
  const size = runtimeTypeOf(spec.handler?.name).machineSize?.(record.task.spec);
  if (size) spec.machine = { ...size, users: userRangeOf(record, tasks) };
  return undefined;
};
