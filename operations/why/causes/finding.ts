/** What the rule for a kind finds out about one object, and helpers that the rules share. Pure functions. */

import type { Task } from '../../../api/kinds/resources.ts';
import { type Health, worstFirst } from '../../../api/meta/health.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { ObjectId, Remedy } from '../diagnosis.ts';
import type { ObjectGraph } from '../object-graph.ts';

/** For this long after an out-of-memory kill, a failure of the container is attributed to it. */
export const recentKillMs = 300_000;

export interface Cause {
  reason: string;
  /** A complete sentence that makes sense whichever object the user asked about. */
  message: string;
  /** Set if the message says only how a program fails, and not why. */
  isSymptom?: boolean | undefined;
  /** The object that is missing or at fault, if it is not on the chain. */
  subject?: ObjectId | undefined;
  /** A command that removes the cause. */
  fix?: Remedy | undefined;
  /** A command that shows more. */
  inspect?: Remedy | undefined;
}

export interface Finding {
  /** The cause that this object shows. A cause in `next`, or in an object after that, overrides it. */
  cause?: Cause | undefined;
  next?: KubeObject | undefined;
  /** Introduces a cause further along the chain, such as `job api depends on job db`. */
  context?: string | undefined;
  /** The task whose program runs but fails, and whose log and connections were examined. */
  program?: Task | undefined;
  /** Set if nothing confirms that `cause` or `next` is what makes this object fail. */
  isSuspected?: boolean;
}

export function labelsText(labels: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join(',');
}

export function newestFirst(left: KubeObject, right: KubeObject): number {
  return (right.metadata.creationTimestamp ?? '').localeCompare(left.metadata.creationTimestamp ?? '');
}

/** Returns the object in the worst health. In a tie, returns the first. */
export function leastHealthy<T extends KubeObject>(objects: readonly T[], graph: ObjectGraph): T | undefined {
  const of = (object: T): Pick<Health, 'state'> => graph.health(object) ?? { state: 'Healthy' };
  return objects.reduce<T | undefined>(
    (worst, each) => (worst && worstFirst(of(worst), of(each)) <= 0 ? worst : each),
    undefined,
  );
}
