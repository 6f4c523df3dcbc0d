/** Carries out what decide.ts wants of running tasks. Each write stands on its own: what is left over, the next turn does. */
import { type Job, Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { evictTask } from '../../client/evict-task.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Events } from '../workloads/told-owner.ts';
import type { Resize, SizingPlan } from './decide.ts';

/** In one turn; each is some writes for the cluster. */
const resizesPerTurn = 100;
const resizesAtOnce = 10;

export interface Outcome {
  /** Why a task was not let have its size. */
  refusal?: string;
  isMore: boolean;
}

interface Context {
  client: ReconcileContext['client'];
  events: Events;
}

export async function giveSizes(job: Job, { resizes, move }: SizingPlan, context: Context): Promise<Outcome> {
  const turn = resizes.slice(0, resizesPerTurn);
  let refusal: string | undefined;
  let done = 0;
  for (let from = 0; from < turn.length && refusal === undefined; from += resizesAtOnce) {
    const refusals = await Promise.all(
      turn.slice(from, from + resizesAtOnce).map((one) => resize(one, context.client)),
    );
    refusal = refusals.find((problem) => problem !== undefined);
    done += refusals.filter((problem) => problem === undefined).length;
  }
  if (done > 0) {
    const message = `Gave ${done === 1 ? 'a task' : `${done} tasks`} the size that the work needs`;
    context.events.record(job, { type: 'Normal', reason: 'Resized', message });
  }
  if (move) await leave(job, move, context);
  return {
    ...(refusal === undefined ? {} : { refusal }),
    isMore: refusal === undefined && turn.length < resizes.length,
  };
}

/** Gives why it was refused. A task that changed or went meanwhile is looked at again. */
async function resize({ task, spec }: Resize, client: Context['client']): Promise<string | undefined> {
  try {
    const { uid, resourceVersion } = task.metadata;
    const { containers, initContainers } = spec;
    const body = {
      metadata: { uid, resourceVersion },
      spec: { containers, ...(initContainers ? { initContainers } : {}) },
    };
    await client.patch(Task, task.metadata, { type: 'merge', body }, { subresource: 'resize' });
    return undefined;
  } catch (error) {
    if (hasReason(error, 'Conflict', 'NotFound')) return undefined;
    if (hasReason(error, 'Invalid', 'Forbidden')) return messageOf(error);
    throw error;
  }
}

/** Its stand-in gets the size from the start, and a node with room for it. */
async function leave(job: Job, task: Task, { client, events }: Context): Promise<void> {
  const { name, uid } = task.metadata;
  const why = 'its node has no room for what it needs';
  try {
    await evictTask(client, task, { reason: why, preconditions: { uid } });
    const message = `Task ${name} moves: ${why}`;
    events.record(job, { type: 'Normal', reason: 'Moving', message });
  } catch (error) {
    // Its budget has nothing left, or it is gone: later, or never.
    if (!hasReason(error, 'TooManyRequests', 'Conflict', 'NotFound')) throw error;
  }
}
