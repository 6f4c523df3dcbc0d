/** What launching a task needs to know beside what its scheduler said of it, and how a launch is refused. */
import type { Framework, Node } from '../../api/kinds/resources.ts';

export interface Launch {
  framework: Framework;
  /** Whose offer was accepted. */
  node: Node;
  /** On whose behalf. */
  role: string;
}

/** What cannot be launched as it is: its tasks are TASK_ERROR, with this reason and message. */
export class LaunchError extends Error {
  readonly reason: 'REASON_TASK_INVALID' | 'REASON_TASK_GROUP_INVALID';

  constructor(message: string, reason: LaunchError['reason'] = 'REASON_TASK_INVALID') {
    super(message);
    this.reason = reason;
  }
}
