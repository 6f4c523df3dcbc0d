/** What the task-rate benchmark needs from a cluster manager with one real node. */

export const taskCommand = ['/bin/busybox', 'true'] as const;
/** Every system's node has room for this many tasks at once. */
export const maxInFlight = 100;

export type Submit = (name: string) => Promise<unknown>;
/** Receives the end of a task, as the system reports it. It may be called repeatedly for one task. */
export type OnEnd = (name: string, failure: string | undefined) => void;

export interface TaskSystem {
  name: string;
  /** What each task gets. */
  isolation: string;
  /** The programs that are not installed. */
  missing: string[];
  /** Runs `work` on a new cluster. */
  use<T>(onEnd: OnEnd, work: (submit: Submit) => Promise<T>): Promise<T>;
}
