/** One thing that happened in the cluster, as its journal keeps it for weeks: `gantry timeline` shows them. */
export interface JournalEntry {
  /** RFC 3339. */
  time: string;
  /** What it happened to. */
  kind: string;
  /** Absent: of the whole cluster. */
  namespace?: string;
  name: string;
  uid?: string;
  /** One CamelCase word: the reason of an event; Created, Changed or Deleted; Ended of a task. */
  what: string;
  message?: string;
  isWarning?: true;
  /** Who changed it, and with which program. */
  user?: string;
  program?: string;
  /** Of a task: where it was, of which job it was, and since when. */
  node?: string;
  job?: string;
  startTime?: string;
  /** Those that have run. */
  containers?: string[];
  queue?: string;
  /** Milli-CPU and bytes: what was set aside for it, and what it used most of the time. */
  reserved?: { cpu: number; memory: number };
  used?: { cpu: number; memory: number };
}

/** `web-0-0` is a task of the job `web`: events of tasks name no job. */
function isTaskOf(task: string, job: string): boolean {
  return task.startsWith(`${job}-`) && /^\d+(-\d+)?$/.test(task.slice(job.length + 1));
}

/** Whether it happened to this object, to a task of this job, or on this node. */
export function isAbout(entry: JournalEntry, { kind, name }: Pick<JournalEntry, 'kind' | 'name'>): boolean {
  if (entry.kind === kind) return entry.name === name;
  if (kind === 'Node') return entry.node === name;
  return entry.job === name || (entry.kind === 'Task' && isTaskOf(entry.name, name));
}

/** Not what each of thousands of tasks and nodes does while all is well. */
export function isNotable({ kind, what, isWarning }: JournalEntry): boolean {
  return isWarning === true || !(kind === 'Task' || (kind === 'Node' && what === 'Created'));
}

/** The same for the dashboard. */
export type Happening = Pick<
  JournalEntry,
  'time' | 'kind' | 'namespace' | 'name' | 'what' | 'user' | 'isWarning'
> & {
  /** As `gantry timeline` says it: what was changed and by whom, or what is known of it. */
  details: string;
  /** Of a task that is over: what its log is found by. */
  ended?: { uid: string; node: string; containers: string[] };
};
