/** Lists the runtimes that give a task a kernel of its own. */
import { gvisorSandbox } from './gvisor.ts';
import type { Sandbox } from './sandbox-restrictions.ts';
import { virtualMachineSandbox } from './virtual-machine.ts';

const sandboxes: readonly Sandbox[] = [gvisorSandbox, virtualMachineSandbox];

export function sandboxOf(handler: string | undefined): Sandbox | undefined {
  return sandboxes.find((sandbox) => sandbox.serves(handler));
}
