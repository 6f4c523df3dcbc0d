/** The container runtimes that the `oci` driver supports. */
import type { RuntimeType } from './container-runtime.ts';
import { gvisor } from './gvisor.ts';
import { runc } from './runc.ts';

/** runc comes first, because it serves every handler that no later runtime does. */
export const runtimeTypes: readonly RuntimeType[] = [runc, gvisor];

/** Returns the runtime behind a handler's name. A task without a handler uses runc. */
export function runtimeTypeOf(handler: string | undefined): RuntimeType {
  return runtimeTypes.findLast((type) => type.serves(handler))!;
}
