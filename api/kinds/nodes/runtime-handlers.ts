/** Reads the runtime handlers of a node, for the scheduler and for the API server's check of a binding. */
import type { NodeStatus } from './node.ts';

/** Stands for the handlers of a machine that does not exist yet. */
export const anyRuntimeHandler = '*';

/**
 * Returns the names of a node's handlers. An agent without RuntimeClass support leaves the list in place after a
 * downgrade, and would run every task with runc. Entries from another version of the agent therefore do not count.
 */
export function runtimeHandlersOf({ runtimeHandlers = [], nodeInfo }: NodeStatus): string[] {
  return runtimeHandlers
    .filter(({ agentVersion }) => agentVersion === undefined || agentVersion === nodeInfo?.kubeletVersion)
    .map(({ name }) => String(name));
}

export function hasRuntimeHandler(handlers: readonly string[] | undefined, handler: string): boolean {
  return handlers !== undefined && (handlers.includes(handler) || handlers.includes(anyRuntimeHandler));
}
