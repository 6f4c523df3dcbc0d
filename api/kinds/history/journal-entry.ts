/** An entry in the cluster journal, which is retained for weeks and shown by `gantry timeline`. */
export interface JournalEntry {
  /** The time of the entry, in RFC 3339 format. */
  time: string;
  /** The kind of the affected object. */
  kind: string;
  /** The namespace of the affected object. Unset for cluster-scoped objects. */
  namespace?: string;
  name: string;
  uid?: string;
  /**
   * The entry type, as one CamelCase word:
   * - For an Event, the Event's reason.
   * - For a write to an object, `Created`, `Changed` or `Deleted`.
   * - For a task that terminated, `Ended`.
   * - For a change of readiness, `NotReady` or `Ready`.
   * - For a change of health, the new state or `Recovered`.
   * - For an application's release, `ReleaseStarted`, or `Release` and its new phase.
   */
  what: string;
  message?: string;
  isWarning?: true;
  /** For a change of health, the object's controller, such as `Deployment/web`. */
  owner?: string;
  /** The user who made the change, and the client program used. */
  user?: string;
  program?: string;
  /** If the entry is about a task, these fields hold the task's node, job and start time. */
  node?: string;
  job?: string;
  startTime?: string;
  /** The names of the containers that ran in the task. */
  containers?: string[];
  /** Why the task terminated (tasks/termination-cause.ts). Unset in the entries of earlier releases. */
  cause?: string;
  queue?: string;
  /**
   * The task's resource requests. CPU is in millicores and memory is in bytes. `used`, below, is the task's
   * median measured usage in the same units. `gpus` can be a fraction, and is unset for a task without GPUs.
   */
  reserved?: { cpu: number; memory: number; gpus?: number };
  used?: { cpu: number; memory: number };
}

/**
 * Returns whether a task belongs to a job, judging by their names (`web-0-0` belongs to `web`). Task events
 * do not record the job.
 */
function isTaskOf(task: string, job: string): boolean {
  return task.startsWith(`${job}-`) && /^\d+(-\d+)?$/.test(task.slice(job.length + 1));
}

/**
 * Reports whether the journal entry concerns the given object. An entry about a task also concerns the task's
 * job and the task's node.
 */
export function isAbout(entry: JournalEntry, { kind, name }: Pick<JournalEntry, 'kind' | 'name'>): boolean {
  if (entry.owner === `${kind}/${name}`) return true;
  if (entry.kind === kind) return entry.name === name;
  if (kind === 'Node') return entry.node === name;
  return entry.job === name || (entry.kind === 'Task' && isTaskOf(entry.name, name));
}

/**
 * Reports whether a journal entry is worth highlighting. A warning is always highlighted. Other entries are
 * highlighted unless they are about a task or about the creation of a node, because there can be thousands of
 * those.
 */
export function isNotable({ kind, what, isWarning }: JournalEntry): boolean {
  return isWarning === true || !(kind === 'Task' || (kind === 'Node' && what === 'Created'));
}

/** A journal entry in the form that the dashboard displays. */
export type TimelineEntry = Pick<
  JournalEntry,
  'time' | 'kind' | 'namespace' | 'name' | 'what' | 'user' | 'isWarning'
> & {
  /** The description that `gantry timeline` prints: what changed and who changed it, or other details. */
  details: string;
  /** For a terminated task, the identifiers needed to find its logs. */
  ended?: { uid: string; node: string; containers: string[] };
};
