/** The interface through which informers, controllers and the scheduler consult the quarantine (quarantine.ts). */
import type { Resource } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';

/** The processing of one object by one part of a component. */
export interface Work {
  /** The name of the component's part in messages, such as `workflows controller`. */
  worker: string;
  resource: Resource<KubeObject>;
  key: string;
  /** Undefined if the object was deleted, or if the key stands for a pass over the whole cluster. */
  object: KubeObject | undefined;
}

export interface WorkGuard {
  /** Returns whether the work is quarantined. If so, `retry` is called later, when the caller should ask again. */
  holds(work: Work, retry?: () => void): boolean;
  /** Runs `body`. If `body` makes the process hang or crash, `work` is recorded as the cause. */
  run<R>(work: Work, body: () => R): R;
}
