/** `gantry why`: why a task is pending, a job waits in its queue or has the size it has, a node pool its machines, or a task does not reach another, and what would change that. Handed on to the code that can run the scheduler. */
import { HorizontalPodAutoscaler, Job, NodePool, Reservation } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { systemClock } from '../../lib/clock.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { autoscalerLines, autoscalersOf } from '../../operations/jobs/autoscalers.ts';
import { scaleLines } from '../../operations/jobs/scale-reason.ts';
import { isTaskKind, taskNamed } from '../../operations/objects/task-name.ts';
import { whyConnection } from '../../operations/why/connection-why.ts';
import { whyPool } from '../../operations/why/pool-why.ts';
import { whyReservation } from '../../operations/why/reservation-why.ts';
import type { CommandFunction } from '../command.ts';
import { sizeText } from '../describe/job-size.ts';
import type { Session } from '../session.ts';

export interface WhyOptions {
  output?: string;
  profile?: string;
}

/** Of a job, the task is explained that has most to explain. */
const phases = ['Pending', 'Unknown', 'Failed', 'Running', 'Succeeded'] as const;

export const why: CommandFunction<WhyOptions> = async (context, args, { output, ...scheduler }) => {
  if (args.length === 0) throw new UsageError('say which task: gantry why task/NAME or job/NAME');
  if (output !== undefined && output !== 'json')
    throw new UsageError(`unknown output ${JSON.stringify(output)}: want json`);
  const session = await context.session();
  const [first, ...parties] = args;
  if (first === 'connection' && parties.length > 0)
    return whyConnection(parties, { session, json: output === 'json' }, context);
  const { client, namespace } = session;
  const { group = '', kind, name } = await objectNamed(args, session);
  if (kind === NodePool.kind) return whyPool({ client, name, json: output === 'json' }, context);
  if (kind === Reservation.kind)
    return whyReservation({ client, key: { namespace, name }, json: output === 'json' }, context);
  if (kind === HorizontalPodAutoscaler.kind) {
    const autoscaler = await client.get(HorizontalPodAutoscaler, { namespace, name });
    const message = autoscalerLines(autoscaler, context.clock.now());
    const json = JSON.stringify({ autoscaler: keyOf(autoscaler), message }, undefined, 4);
    context.io.out(`${output === undefined ? message.join('\n  ') : json}\n`);
    return 0;
  }
  if (kind !== undefined && !isTaskKind(kind) && output === undefined)
    for (const autoscaler of await autoscalersOf(client, { group, kind, namespace, name }))
      context.io.out(`${autoscalerLines(autoscaler, context.clock.now()).join('\n  ')}\n\n`);
  const job = kind === Job.kind ? await jobNamed(name, session) : undefined;
  const condition = job && conditionOf(job.status.conditions, 'ReplicaFailure');
  const replicaFailure = condition?.status === 'True' ? (condition.message ?? condition.reason) : undefined;
  const failure = replicaFailure === undefined ? {} : { replicaFailure };
  if (job && replicaFailure !== undefined) {
    const { replicas = 0, pending = 0 } = job.status;
    const isOnlyCause =
      replicas + pending === 0 && conditionOf(job.status.conditions, 'Admitted')?.status !== 'False';
    const message = `cannot create or update its tasks: ${replicaFailure}`;
    if (output === undefined) context.io.out(`job ${keyOf(job)} ${message}\n${isOnlyCause ? '' : '\n'}`);
    else if (isOnlyCause)
      context.io.out(`${JSON.stringify({ job: keyOf(job), message, ...failure }, undefined, 4)}\n`);
    if (isOnlyCause) return 0;
  }
  if (job && conditionOf(job.status.conditions, 'Admitted')?.status === 'False') {
    const { whyQueued } = await context.localCluster();
    return whyQueued({ client, job: job.metadata, json: output === 'json', ...failure }, context.io);
  }
  const size = job && output === undefined ? sizeText(job) : undefined;
  if (size !== undefined) context.io.out(`${size}\n\n`);
  if (job?.spec.scale) {
    const lines = scaleLines(job, systemClock.now());
    const isAll = (job.status.pending ?? 0) + (job.status.unknown ?? 0) === 0;
    if (output === undefined) context.io.out(`job ${keyOf(job)} has ${lines.join('\n  ')}\n`);
    else if (isAll)
      context.io.out(`${JSON.stringify({ job: keyOf(job), message: lines, ...failure }, undefined, 4)}\n`);
    if (isAll) return 0;
  }
  // `task NAME` means `task/NAME`.
  const task = { namespace, name: await taskNamed(args.join('/'), session, phases) };
  const { why: answer } = await context.localCluster();
  return answer({ client, task, json: output === 'json', ...failure, ...scheduler }, context.io);
};

/** Without a kind, unless it is `TYPE/NAME` or `TYPE NAME`. */
async function objectNamed(
  args: readonly string[],
  { discovery }: Session,
): Promise<{ group?: string; kind?: string; name: string }> {
  const [type = '', name = '', ...more] = args.join('/').split('/');
  if (name === '' || more.length > 0) return { name };
  const { group, kind } = await discovery.one(type);
  return { group, kind, name };
}

async function jobNamed(name: string, { client, namespace }: Session): Promise<Job | undefined> {
  // Of a job that is gone there may still be tasks.
  const { items } = await client.list(Job, { namespace, fieldSelector: `metadata.name=${name}` });
  return items[0];
}
