/**
 * The interface of the methods with which `gantry why` measures (design 0084). All methods run at the same time,
 * also for an object whose status is healthy. A method does not rank its faults, and does not redact its text.
 */
import type { Task } from '../../../api/kinds/resources.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Cause } from '../causes/finding.ts';
import type { Trace } from '../causes/trace.ts';
import type { Dependency } from '../dependencies/dependencies.ts';
import type { Evidence, ObjectId, Remedy } from '../diagnosis.ts';
import type { Investigation } from '../investigation.ts';

export interface Subject {
  /** The object that the user asked about. */
  object: KubeObject;
  /** Starts with `object`, and leads to the cause that the objects' status shows. */
  chain: KubeObject[];
  /** Unset if the status shows nothing wrong. */
  cause: Cause | undefined;
  /** The tasks that do the object's work and have not terminated: a few of each job, those that fail first. */
  tasks: Task[];
  /** What those tasks connect to, directly or not, the nearest first. One task stands for each job. */
  dependencies: Dependency[];
  /** The tasks at the other end of `dependencies`, chosen like `tasks`. */
  servers: Task[];
}

export interface Fault {
  /** One CamelCase word. */
  reason: string;
  /** A sentence with the measured values, which makes sense whichever object the user asked about. */
  message: string;
  /** `Known` if the method observed a failure or an exhausted resource, and `Suspected` if it infers the harm. */
  certainty: 'Known' | 'Suspected';
  /** The task, Service or route that does not work. A fault further along the request's path ranks higher. */
  at: KubeObject;
  /** Further tasks in which the method has observed the same fault. */
  alsoAt?: readonly Task[] | undefined;
  /** The object to repair, such as a workload, a policy, a claim or a node. */
  origin: ObjectId;
  /** Set if the fault says where requests fail but not why, as a timeout or a status of 500 does. */
  isSymptom?: boolean | undefined;
  /** Set if nothing fails because of the fault yet, as when a limit is near. It never becomes the cause. */
  isRisk?: boolean | undefined;
  /** When the fault began, in Unix milliseconds, if the method can tell. */
  sinceMs?: number | undefined;
  /** A command that removes the fault. */
  fix?: Remedy | undefined;
  /** A command that shows more. */
  inspect?: Remedy | undefined;
}

/** The fault that ranks first, with what is known about it before its history is read. */
export interface Failure extends Trace {
  cause: Cause;
  root: KubeObject;
  /** The task that shows the cause, if one does. */
  task: Task | undefined;
  /** When the failure was first noticed. NaN if that is not known. */
  onsetMs: number;
  /** The last errors in the task's log, newest first. */
  errors: string[];
  dependencies: Dependency[];
  /** The dependency that a measurement or the program's log points to. */
  implicated: (Dependency & { echo?: Task | undefined }) | undefined;
  /** Set if `cause` comes from a measurement, and not from the objects' status. */
  measured?: Fault | undefined;
  /** All faults that the methods have found. */
  faults: readonly Fault[];
}

/** What ties a difference to a failure, strongest first. */
export const ties = [
  /** The checks pass without the difference. */
  'Proven',
  /** The fault or the program's error names the difference. */
  'Named',
  /** A second observation points to the difference. */
  'Corroborated',
  /** The failure began when the difference took effect. */
  'Timing',
  /** The difference can cause such a failure. */
  'Possible',
  'None',
] as const;
export type Tie = (typeof ties)[number];

/** Something that differs between what fails and what works, or worked. */
export interface Difference {
  tie: Tie;
  origin: ObjectId;
  /** A clause that continues the cause, and states only what was observed. */
  fact: string;
  /** Set if `fact` belongs in the cause even when another difference ranks higher. */
  isContext?: boolean | undefined;
  /** The sentence for the list of suspects. It must make sense without `fact`. */
  suspicion?: string | undefined;
  /** When the difference took effect. Of two with the same tie, the later one ranks higher. */
  timeMs?: number | undefined;
  /** Orders the changes of one second. */
  revision?: number | undefined;
  evidence?: Evidence[] | undefined;
  fix?: Remedy | undefined;
  inspect?: Remedy | undefined;
}

/** A method reports each result as soon as it has it, so that one slow measurement does not lose the others. */
export interface Measurement {
  /** Reads with the user's permissions. Its `optional` turns a refused or failed measurement into a warning. */
  investigation: Investigation;
  /** When the method must have reported, by `clock.monotonicMs()`. Later reports are ignored. */
  deadlineMs: number;
  /** Aborts at the deadline. Pass it to every request that can take long. */
  signal: AbortSignal;
  fault(fault: Fault): void;
  /** Says what was measured, even if it shows no fault. Use one short line for each hop or task. */
  evidence(evidence: Evidence): void;
}

export interface Method {
  /** Completes the warning `cannot finish …`, as in `checking the limits`. */
  activity: string;
  /** Changes nothing in the cluster. An exception becomes a warning. */
  measure(subject: Subject, measurement: Measurement): Promise<void>;
  /** Finds what led to the fault that ranks first. It is called after all methods have measured. */
  explain?(failure: Failure, subject: Subject, investigation: Investigation): Promise<Difference[]>;
}
