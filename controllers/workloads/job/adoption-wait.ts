/**
 * Gives a workload time to adopt a pod that has lost its owner reference but not its labels
 * (../kubernetes/pod-ownership.ts). The job would otherwise replace the pod, and then delete one of the two.
 */
import { controllerOf } from '../../../api/meta/object-meta.ts';
import { RecentMap } from '../../../lib/recent-map.ts';
import type { JobAndTasks } from './cached-actions.ts';

/** The wait is limited, because the workload may never adopt the pod. */
const maxWaitMs = 1000;
const maxRemembered = 10_000;

export class AdoptionWait {
  /** For each job with such a pod, by UID, the monotonic time at which the wait ends. */
  readonly #endsMs = new RecentMap<string | undefined, number>(maxRemembered);

  /** Returns how long to wait before reconciling the job, or 0 to proceed. */
  remainingMs({ job: { metadata, spec }, tasks }: JobAndTasks, nowMs: number): number {
    const labels = Object.entries(spec.template.metadata.labels ?? {});
    const hasOrphan = tasks.some(
      (task) => !controllerOf(task) && labels.every(([key, value]) => task.metadata.labels?.[key] === value),
    );
    if (!hasOrphan) {
      this.#endsMs.delete(metadata.uid);
      return 0;
    }
    const endMs = this.#endsMs.get(metadata.uid) ?? nowMs + maxWaitMs;
    this.#endsMs.set(metadata.uid, endMs);
    return Math.max(0, endMs - nowMs);
  }
}
