/** The container runtimes that the `oci` driver supports. */
import type { RuntimeType } from './container-runtime.ts';
import { gvisor } from './gvisor.ts';
import { runc } from './runc.ts';
import { virtualMachine } from './vm/vm.ts';

/** The last runtime that serves a handler's name wins. runc serves every name, so it comes first, as the fallback. */
export const runtimeTypes: readonly RuntimeType[] = [runc, gvisor, virtualMachine];

/** Returns the runtime behind a handler's name. A task without a handler uses runc. */
export function runtimeTypeOf(handler: string | undefined): RuntimeType {
  return runtimeTypes.findLast((type) => type.serves(handler))!;
}
