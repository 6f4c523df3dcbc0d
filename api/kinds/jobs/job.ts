/**
 * Job: a set of identical tasks, as in Borg; one kind for services and batch. Tasks are named `<job>-<index>-<attempt>`.
 *
 *   Service: keep `replicas` tasks running; never ends.
 *   PerNode: keep one task on every node that fits, also on nodes that come later.
 *   Batch:   run indexes 0 … completions-1 to success; ends as Complete or Failed.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError, labelValueError, qualifiedNameError } from '../../meta/names.ts';
import { notificationsShape, notifyShape } from '../alerts/notify.ts';
import { notifyCauses } from '../alerts/notify-rules.ts';
import { recommendationShape, resourcesShape } from '../autoscaling/job-sizing.ts';
import { wholeBehavior } from '../autoscaling/scaling-rules.ts';
import { sizingCauses, sizingWarnings } from '../autoscaling/sizing-rules.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names, usualRunPolicy } from '../names.ts';
import {
  alwaysGiven,
  closedObject,
  conditionsShape,
  count,
  flag,
  intOrPercent,
  objectShape,
  oneOf,
  optional,
  quantities,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { rateWarnings } from '../tasks/bandwidth.ts';
import { gangCauses, gangShape } from '../tasks/gang.ts';
import { runPolicyShape } from '../tasks/run-policy.ts';
import { defaultTemplateSpec, validateTemplateSpec } from '../tasks/task-spec.ts';
import { specWarnings } from '../tasks/task-warnings.ts';
import { policyFields } from './batch-policies.ts';
import { policyCauses } from './batch-policy-rules.ts';
import { withClaims } from './claim-names.ts';
import {
  jobNameLabel,
  maxJobNameLength,
  promotedTemplateAnnotation,
  reservationLabel,
} from './job-labels.ts';
import { scaleCauses, scaleShape, scaleStatusShape, scaleWarnings } from './job-scale.ts';
import { isFinished, isWorkQueue, readiness, usualBackoffLimit, wantedTasks } from './job-state.ts';
import { typeCauses } from './job-types.ts';
import { templateShape, templatesOf, updateCauses, updateShape } from './job-update.ts';
import { identityCauses, identityShape } from './task-identity.ts';

export { jobNameLabel, maxJobNameLength, taskIndexLabel, templateHashLabel } from './job-labels.ts';
export { isFinished, wantedTasks };

const disruptionShape = closedObject(
  {
    maxUnavailable: withDefault(
      intOrPercent(
        'How many tasks may be evicted at a time, for example by a drain: a number, or a percentage (rounded down).',
      ),
      1,
    ),
  },
  {
    description: 'Limits voluntary disruption of the job. Preemption violates it only as a last resort.',
  },
);

const disconnectShape = closedObject(
  {
    lostAfterSeconds: withDefault(
      count(
        'Seconds to wait for a task on an unreachable node before it is replaced. A toleration of node.kubernetes.io/unreachable with tolerationSeconds goes before.',
      ),
      60,
    ),
  },
  { description: 'What happens to tasks on an unreachable node.' },
);

export const jobSpecShape = closedObject(
  {
    type: alwaysGiven(
      oneOf(
        ['Service', 'PerNode', 'Batch'],
        'Service keeps `replicas` tasks running, PerNode one on every node that fits its nodeSelector, affinity and tolerations. Batch runs `completions` tasks to success. Default: Batch; with `scale`, Service.',
      ),
    ),
    replicas: optional(
      count('Service: how many tasks to keep running; with scale, how many to begin with. Default 1.', {
        maximum: 100_000,
      }),
    ),
    scale: optional(scaleShape),
    completions: optional(count('Batch: how many indexes must succeed. Default 1.', { maximum: 100_000 })),
    parallelism: optional(
      count('Batch: how many tasks may run at once. Default: all of them.', { maximum: 100_000 }),
    ),
    backoffLimit: optional(
      count(
        'Batch: how many failed attempts, over all indexes, before the job fails. Default 6. Tasks that were preempted, evicted or lost with their node do not count.',
      ),
    ),
    activeDeadlineSeconds: optional(
      count('Batch: seconds the job may run before it is stopped and fails.', { minimum: 1 }),
    ),
    ttlSecondsAfterFinished: optional(count('Batch: seconds after which a finished job is deleted.')),
    ...policyFields,
    suspend: optional(flag('If true, running tasks are stopped and no new ones are started.')),
    priorityClassName: optional(text('PriorityClass of its tasks, unless the template names another.')),
    queue: optional(
      text(
        'Queue that lets its tasks in. Default: that of the namespace, or none. Can be changed while the job is suspended.',
        { minLength: 1 },
      ),
    ),
    gang: optional(gangShape),
    disruption: optional(disruptionShape),
    update: withDefault(updateShape, {}),
    identity: optional(identityShape),
    disconnect: withDefault(disconnectShape, {}),
    runPolicy: withDefault(runPolicyShape, usualRunPolicy),
    resources: optional(resourcesShape),
    notify: optional(notifyShape),
    template: templateShape,
  },
  { description: 'The desired state.' },
);

const admissionShape = closedObject(
  {
    tasks: count('Tasks it may have at once. Set by the queue controller.'),
    held: count(
      'Tasks that it may have or that have not ended: what its queue counts. Raised by the queue controller, lowered by the job controller.',
    ),
    reserved: optional(count('Tasks it gets beside them once others have ended.')),
    requests: quantities('What each of them may request.'),
  },
  { description: 'What its queue lets it have.' },
);

const jobStatusShape = closedObject(
  {
    phase: optional(
      oneOf(
        ['Queued', 'Pending', 'Running', 'Updating', 'Suspended', 'Complete', 'Failed'],
        'The state of the job in one word.',
      ),
    ),
    observedGeneration: optional(count('The generation of the spec that this status describes.')),
    nodes: optional(count('PerNode: nodes that are to have a task.')),
    replicas: optional(count('Tasks that exist and have not ended.')),
    readyReplicas: optional(count('Tasks that are ready.')),
    updatedReplicas: optional(count('Tasks made from the current template.')),
    leavingReplicas: optional(count('Tasks that end as soon as others are ready in their place.')),
    pending: optional(count('Tasks waiting for a node or starting.')),
    running: optional(count('Tasks running.')),
    succeeded: optional(count('Indexes that succeeded.')),
    failed: optional(count('Attempts that failed.')),
    completedIndexes: optional(text('Batch: indexes that succeeded, as ranges such as 0-3,7.')),
    failedIndexes: optional(text('Batch: indexes that are given up, as ranges.')),
    terminating: optional(count('Batch: tasks that are told to end and have not yet.')),
    aborted: optional(count('Batch: tasks that ran when the job failed, and were ended with it.')),
    highestAttempt: optional(
      count('With runPolicy AtMostOnce: the highest attempt any of its tasks has had.'),
    ),
    unknown: optional(count('Tasks on unreachable nodes.')),
    lastProgressTime: optional(
      time('Service: when more of its tasks were last up to date or ready than before.'),
    ),
    /** Service: the last one of which all tasks were ready. */
    stableTemplate: optional(templateShape),
    admission: optional(admissionShape),
    recommendation: optional(recommendationShape),
    scale: optional(scaleStatusShape),
    startTime: optional(time('When the first task was created.')),
    completionTime: optional(time('When the job ended.')),
    selector: optional(text('Label selector of its tasks.')),
    templateHash: optional(text('Hash of the current template.')),
    notifications: optional(notificationsShape),
    conditions: optional(conditionsShape),
  },
  { description: 'The observed state, as last seen by the job controller.' },
);

const jobShape = objectShape(
  names.Job,
  // Until a controller has seen it, it is not what it should be.
  { spec: jobSpecShape, status: withDefault(jobStatusShape, { observedGeneration: 0 }) },
  'A set of identical tasks: a service to keep running, or a batch to run to success.',
);

export type Job = Static<typeof jobShape>;
export type JobStatus = Static<typeof jobStatusShape>;

export const jobKind = defineKind<Job>({
  ...names.Job,
  description: 'A set of identical tasks: a service to keep running, or a batch to run to success.',
  schema: jobShape,
  statusSubresource: true,
  selectableFields: { 'spec.queue': ({ spec }) => spec.queue, 'spec.type': ({ spec }) => spec.type },
  scale: {
    specReplicas: (job) => job.spec.parallelism ?? wantedTasks(job),
    statusReplicas: ({ status }) => status.replicas ?? 0,
    selector: ({ metadata }) => `${jobNameLabel}=${metadata.name}`,
    refusal: ({ spec: { scale } }) =>
      scale &&
      `the job scales by itself, from ${scale.min} to ${scale.max} tasks: change spec.scale, or take it away`,
    withReplicas: (job, replicas) => ({
      ...job,
      spec: { ...job.spec, ...(job.spec.type === 'Batch' ? { parallelism: replicas } : { replicas }) },
    }),
  },
  columns: [
    nameColumn,
    {
      name: 'Type',
      type: 'string',
      description: 'Service, PerNode or Batch.',
      cell: ({ spec }) => spec.type,
    },
    {
      name: 'Ready',
      type: 'string',
      description: 'Ready tasks of a service, or succeeded indexes of a batch, out of all.',
      cell: readiness,
    },
    {
      name: 'Status',
      type: 'string',
      description: 'The state of the job in one word.',
      cell: ({ metadata, status }) =>
        metadata.deletionTimestamp ? 'Terminating' : (status.phase ?? 'Pending'),
    },
    ageColumn,
    {
      name: 'Up-to-date',
      type: 'integer',
      priority: 1,
      description: 'Tasks of the current template.',
      cell: ({ status }) => status.updatedReplicas ?? 0,
    },
    {
      name: 'Failed',
      type: 'integer',
      priority: 1,
      description: 'Failed attempts.',
      cell: ({ status }) => status.failed ?? 0,
    },
    {
      name: 'Images',
      type: 'string',
      priority: 1,
      description: 'Images of its containers.',
      cell: ({ spec }) => spec.template.spec.containers.map(({ image }) => image ?? '<host>').join(','),
    },
    {
      name: 'Selector',
      type: 'string',
      priority: 1,
      description: 'Label selector of its tasks.',
      cell: ({ metadata }) => `${jobNameLabel}=${metadata.name}`,
    },
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name, maxJobNameLength),
    applyDefaults: (job, old) => {
      // Who takes the scale away keeps the size that it has come to, unless it says another.
      if (old?.spec.scale && !job.spec.scale) job.spec.replicas ??= wantedTasks(old);
      defaultJob(job);
      // Another template is tried out anew, also one that was promoted before.
      if (old && !isDeepStrictEqual(job.spec.template, old.spec.template))
        delete job.metadata.annotations?.[promotedTemplateAnnotation];
    },
    validate: validateJob,
    warnings: ({ spec }) => jobWarnings(spec, 'spec'),
  },
});

/** `path`: where the spec stands in its object. */
export function jobWarnings({ template, scale, resources }: Job['spec'], path: string): string[] {
  const { metadata, spec } = template;
  return [
    ...specWarnings(spec, `${path}.template.spec`),
    ...rateWarnings(metadata?.annotations, `${path}.template.metadata`, spec),
    ...scaleWarnings(scale, spec, `${path}.scale`),
    ...sizingWarnings(resources, `${path}.resources`),
  ];
}

/** A job, or what one is made from. */
type WithSpec = Pick<Job, 'spec'>;

export function defaultJob({ spec }: WithSpec): void {
  spec.type ??= spec.scale ? 'Service' : 'Batch';
  if (spec.type === 'Service' && !spec.scale) spec.replicas ??= 1;
  if (spec.scale?.behavior) spec.scale.behavior = wholeBehavior(spec.scale.behavior);
  if (spec.type === 'Batch') {
    // `parallelism` alone is what makes a work queue.
    if (!isWorkQueue(spec) || spec.parallelism === undefined) spec.completions ??= 1;
    spec.backoffLimit ??= usualBackoffLimit(spec);
  }
  for (const { template } of templatesOf(spec)) {
    template.spec.restartPolicy ??= spec.type === 'Batch' ? 'Never' : 'Always';
    defaultTemplateSpec(template.spec);
  }
}

export function validateJob(job: WithSpec, old?: WithSpec): Cause[] {
  return [
    ...typeCauses(job),
    ...updateCauses(job.spec),
    ...scaleCauses(job.spec.scale, 'spec.scale'),
    ...identityCauses(job, old),
    ...gangSizeCauses(job),
    ...policyCauses(job.spec),
    ...sizingCauses(job.spec),
    ...notifyCauses(job.spec.notify, 'spec.notify'),
    ...(old ? changeCauses(job, old) : []),
    ...templatesOf(job.spec).flatMap(({ template, path }) => [
      ...labelCauses(template.metadata.labels, `${path}.metadata.labels`),
      ...validateTemplateSpec(withClaims(template.spec, job.spec.identity), `${path}.spec`),
    ]),
  ];
}

function labelCauses(labels: Record<string, string> = {}, path: string): Cause[] {
  return Object.entries(labels).flatMap(([key, value]): Cause[] => {
    const problem =
      qualifiedNameError(key) ??
      labelValueError(value) ??
      (key.startsWith('gantry.dev/') && key !== reservationLabel ? 'is set by Gantry' : undefined);
    return problem ? [{ field: `${path}[${key}]`, message: problem }] : [];
  });
}

function gangSizeCauses(job: WithSpec): Cause[] {
  const { gang, suspend, parallelism, scale } = job.spec;
  const wanted = scale ? Math.max(1, scale.min) : wantedTasks(job);
  return suspend || wanted === 0 ? [] : gangCauses(gang, Math.min(wanted, parallelism ?? wanted));
}

/** The type of a job never changes. A batch is a single run of one template, so its content is fixed as well. */
function changeCauses({ spec }: WithSpec, { spec: old }: WithSpec): Cause[] {
  const causes: Cause[] = [];
  const forbid = (field: string, message: string): void => {
    causes.push({ field, message, reason: 'FieldValueForbidden' });
  };
  if (!isDeepStrictEqual(old.gang, spec.gang)) forbid('spec.gang', 'cannot be changed: create a new job');
  if ((old.runPolicy === 'AtMostOnce') !== (spec.runPolicy === 'AtMostOnce'))
    forbid('spec.runPolicy', 'cannot be changed: create a new job');
  if (old.type !== spec.type) forbid('spec.type', 'cannot be changed');
  if (spec.type !== 'Batch') return causes;
  const ofBatch = 'cannot be changed in a Batch job: create a new job';
  if (spec.completionMode !== old.completionMode) forbid('spec.completionMode', ofBatch);
  if (spec.completions !== old.completions && spec.completionMode !== 'Indexed')
    forbid('spec.completions', ofBatch);
  if (!isDeepStrictEqual(spec.template, old.template)) forbid('spec.template', ofBatch);
  return causes;
}
