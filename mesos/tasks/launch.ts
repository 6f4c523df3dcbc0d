/**
 * Defines the context of a Mesos task launch: its framework, node and role. Also defines the error that is
 * thrown when a launch is rejected.
 */
import type { Framework, Node } from '../../api/kinds/resources.ts';

export interface Launch {
  framework: Framework;
  /** The node of the accepted offer. */
  node: Node;
  /** The role that the offer was allocated to. */
  role: string;
}

/** An invalid launch. Its tasks are reported as TASK_ERROR with this reason and message. */
export class LaunchError extends Error {
  readonly reason: 'REASON_TASK_INVALID' | 'REASON_TASK_GROUP_INVALID';

  constructor(message: string, reason: LaunchError['reason'] = 'REASON_TASK_INVALID') {
    super(message);
    this.reason = reason;
  }
}
