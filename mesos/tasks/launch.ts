/**
 * Defines the context of a Mesos task launch: its framework, node and role. Also defines the error that is
 * thrown when a launch is rejected.
 */
import type { Framework, Node } from '../../api/kinds/resources.ts';

export interface Launch {
  framework: Framework;
  /** The node whose resource offer the framework accepted. */
  node: Node;
  /** The Mesos role to which the accepted resource offer was allocated. */
  role: string;
}

/**
 * The error for a framework's invalid request to launch tasks. The master reports those tasks as TASK_ERROR,
 * with this error's reason and message.
 */
export class LaunchError extends Error {
  readonly reason: 'REASON_TASK_INVALID' | 'REASON_TASK_GROUP_INVALID';

  constructor(message: string, reason: LaunchError['reason'] = 'REASON_TASK_INVALID') {
    super(message);
    this.reason = reason;
  }
}
