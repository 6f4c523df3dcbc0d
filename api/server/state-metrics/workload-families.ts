/** Metric families for Kubernetes workloads, HorizontalPodAutoscalers and Gantry jobs. */

import { resolveCount } from '../../../lib/percent.ts';
import type { Job } from '../../kinds/jobs/job.ts';
import { desiredTaskCount } from '../../kinds/jobs/job-state.ts';
import type {
  BatchCronJob,
  BatchJob,
  DaemonSet,
  Deployment,
  HorizontalPodAutoscaler,
  ReplicaSet,
  StatefulSet,
} from '../../kinds/resources.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { controllerOf } from '../../meta/object-meta.ts';
import {
  conditionSamples,
  conditionStatuses,
  type Family,
  gauge,
  gauges,
  oneOf,
  ownerSamples,
  type Sample,
  seconds,
} from './family.ts';

export const deploymentFamilies: readonly Family<Deployment>[] = [
  gauge('kube_deployment_created', 'Unix creation timestamp', ({ metadata }) =>
    seconds(metadata.creationTimestamp),
  ),
  gauge(
    'kube_deployment_metadata_generation',
    'Sequence number representing a specific generation of the desired state.',
    ({ metadata }) => metadata.generation,
  ),
  gauge(
    'kube_deployment_spec_paused',
    'Whether the deployment is paused and will not be processed by the deployment controller.',
    ({ spec }) => spec.paused === true,
  ),
  gauge(
    'kube_deployment_spec_replicas',
    'Number of desired pods for a deployment.',
    ({ spec }) => spec.replicas,
  ),
  gauge(
    'kube_deployment_spec_strategy_rollingupdate_max_surge',
    'Maximum number of replicas that can be scheduled above the desired number of replicas during a rolling update of a deployment.',
    ({ spec }) =>
      spec.strategy.rollingUpdate &&
      resolveCount(spec.strategy.rollingUpdate.maxSurge ?? 0, spec.replicas, 'up'),
  ),
  gauge(
    'kube_deployment_spec_strategy_rollingupdate_max_unavailable',
    'Maximum number of unavailable replicas during a rolling update of a deployment.',
    ({ spec }) =>
      spec.strategy.rollingUpdate &&
      resolveCount(spec.strategy.rollingUpdate.maxUnavailable ?? 0, spec.replicas, 'down'),
  ),
  gauge(
    'kube_deployment_status_observed_generation',
    'The generation observed by the deployment controller.',
    ({ status }) => status.observedGeneration,
  ),
  gauge(
    'kube_deployment_status_replicas',
    'The number of replicas per deployment.',
    ({ status }) => status.replicas ?? 0,
  ),
  gauge(
    'kube_deployment_status_replicas_ready',
    'The number of ready replicas per deployment.',
    ({ status }) => status.readyReplicas ?? 0,
  ),
  gauge(
    'kube_deployment_status_replicas_available',
    'The number of available replicas per deployment.',
    ({ status }) => status.availableReplicas ?? 0,
  ),
  gauge(
    'kube_deployment_status_replicas_unavailable',
    'The number of unavailable replicas per deployment.',
    ({ status }) => status.unavailableReplicas ?? 0,
  ),
  gauge(
    'kube_deployment_status_replicas_updated',
    'The number of updated replicas per deployment.',
    ({ status }) => status.updatedReplicas ?? 0,
  ),
  gauges('kube_deployment_status_condition', 'The current status conditions of a deployment.', ({ status }) =>
    conditionSamples(status.conditions),
  ),
];

export const replicaSetFamilies: readonly Family<ReplicaSet>[] = [
  gauge('kube_replicaset_created', 'Unix creation timestamp', ({ metadata }) =>
    seconds(metadata.creationTimestamp),
  ),
  gauge(
    'kube_replicaset_spec_replicas',
    'Number of desired pods for a ReplicaSet.',
    ({ spec }) => spec.replicas,
  ),
  gauge(
    'kube_replicaset_status_replicas',
    'The number of replicas per ReplicaSet.',
    ({ status }) => status.replicas ?? 0,
  ),
  gauge(
    'kube_replicaset_status_ready_replicas',
    'The number of ready replicas per ReplicaSet.',
    ({ status }) => status.readyReplicas ?? 0,
  ),
  gauges('kube_replicaset_owner', "Information about the ReplicaSet's owner.", (set) =>
    ownerSamples(controllerOf(set)),
  ),
];

export const statefulSetFamilies: readonly Family<StatefulSet>[] = [
  gauge('kube_statefulset_created', 'Unix creation timestamp', ({ metadata }) =>
    seconds(metadata.creationTimestamp),
  ),
  gauge(
    'kube_statefulset_replicas',
    'Number of desired pods for a StatefulSet.',
    ({ spec }) => spec.replicas,
  ),
  gauge(
    'kube_statefulset_metadata_generation',
    'Sequence number representing a specific generation of the desired state for the StatefulSet.',
    ({ metadata }) => metadata.generation,
  ),
  gauge(
    'kube_statefulset_status_observed_generation',
    'The generation observed by the StatefulSet controller.',
    ({ status }) => status.observedGeneration,
  ),
  gauge(
    'kube_statefulset_status_replicas',
    'The number of replicas per StatefulSet.',
    ({ status }) => status.replicas ?? 0,
  ),
  gauge(
    'kube_statefulset_status_replicas_current',
    'The number of current replicas per StatefulSet.',
    ({ status }) => status.currentReplicas ?? 0,
  ),
  gauge(
    'kube_statefulset_status_replicas_ready',
    'The number of ready replicas per StatefulSet.',
    ({ status }) => status.readyReplicas ?? 0,
  ),
  gauge(
    'kube_statefulset_status_replicas_available',
    'The number of available replicas per StatefulSet.',
    ({ status }) => status.availableReplicas ?? 0,
  ),
  gauge(
    'kube_statefulset_status_replicas_updated',
    'The number of updated replicas per StatefulSet.',
    ({ status }) => status.updatedReplicas ?? 0,
  ),
  gauges(
    'kube_statefulset_status_current_revision',
    'Indicates the version of the StatefulSet used to generate Pods in the sequence [0,currentReplicas).',
    ({ status }) => [
      [{ revision: status.currentRevision }, status.currentRevision === undefined ? undefined : 1],
    ],
  ),
  gauges(
    'kube_statefulset_status_update_revision',
    'Indicates the version of the StatefulSet used to generate Pods in the sequence [replicas-updatedReplicas,replicas)',
    ({ status }) => [
      [{ revision: status.updateRevision }, status.updateRevision === undefined ? undefined : 1],
    ],
  ),
];

export const daemonSetFamilies: readonly Family<DaemonSet>[] = [
  gauge('kube_daemonset_created', 'Unix creation timestamp', ({ metadata }) =>
    seconds(metadata.creationTimestamp),
  ),
  gauge(
    'kube_daemonset_metadata_generation',
    'Sequence number representing a specific generation of the desired state.',
    ({ metadata }) => metadata.generation,
  ),
  gauge(
    'kube_daemonset_status_observed_generation',
    'The most recent generation observed by the daemon set controller.',
    ({ status }) => status.observedGeneration,
  ),
  gauge(
    'kube_daemonset_status_current_number_scheduled',
    'The number of nodes running at least one daemon pod and are supposed to.',
    ({ status }) => status.currentNumberScheduled ?? 0,
  ),
  gauge(
    'kube_daemonset_status_desired_number_scheduled',
    'The number of nodes that should be running the daemon pod.',
    ({ status }) => status.desiredNumberScheduled ?? 0,
  ),
  gauge(
    'kube_daemonset_status_number_available',
    'The number of nodes that should be running the daemon pod and have one or more of the daemon pod running and available',
    ({ status }) => status.numberAvailable ?? 0,
  ),
  gauge(
    'kube_daemonset_status_number_misscheduled',
    'The number of nodes running a daemon pod but are not supposed to.',
    ({ status }) => status.numberMisscheduled ?? 0,
  ),
  gauge(
    'kube_daemonset_status_number_ready',
    'The number of nodes that should be running the daemon pod and have one or more of the daemon pod running and ready.',
    ({ status }) => status.numberReady ?? 0,
  ),
  gauge(
    'kube_daemonset_status_number_unavailable',
    'The number of nodes that should be running the daemon pod and have none of the daemon pod running and available',
    ({ status }) => status.numberUnavailable ?? 0,
  ),
  gauge(
    'kube_daemonset_status_updated_number_scheduled',
    'The total number of nodes that are running updated daemon pod',
    ({ status }) => status.updatedNumberScheduled ?? 0,
  ),
];

function ended(type: string, conditions: BatchJob['status']['conditions']): Iterable<Sample> {
  const condition = conditionOf(conditions, type);
  return condition ? oneOf('condition', conditionStatuses, condition.status.toLowerCase()) : [];
}

export const batchJobFamilies: readonly Family<BatchJob>[] = [
  gauge('kube_job_created', 'Unix creation timestamp', ({ metadata }) => seconds(metadata.creationTimestamp)),
  gauges('kube_job_info', 'Information about job.', () => [[{}, 1]]),
  gauges('kube_job_owner', "Information about the Job's owner.", (job) => ownerSamples(controllerOf(job))),
  gauge(
    'kube_job_spec_parallelism',
    'The maximum desired number of pods the job should run at any given time.',
    ({ spec }) => spec.parallelism,
  ),
  gauge(
    'kube_job_spec_completions',
    'The desired number of successfully finished pods the job should be run with.',
    ({ spec }) => spec.completions,
  ),
  gauge('kube_job_status_active', 'The number of actively running pods.', ({ status }) => status.active ?? 0),
  gauge(
    'kube_job_status_succeeded',
    'The number of pods which reached Phase Succeeded.',
    ({ status }) => status.succeeded ?? 0,
  ),
  gauge(
    'kube_job_status_failed',
    'The number of pods which reached Phase Failed and the reason for failure.',
    ({ status }) => status.failed ?? 0,
  ),
  gauge(
    'kube_job_status_start_time',
    'StartTime represents time when the job was acknowledged by the Job Manager.',
    ({ status }) => seconds(status.startTime),
  ),
  gauge(
    'kube_job_status_completion_time',
    'CompletionTime represents time when the job was completed.',
    ({ status }) => seconds(status.completionTime),
  ),
  gauges('kube_job_complete', 'The job has completed its execution.', ({ status }) =>
    ended('Complete', status.conditions),
  ),
  gauges('kube_job_failed', 'The job has failed its execution.', ({ status }) =>
    ended('Failed', status.conditions),
  ),
];

export const cronJobFamilies: readonly Family<BatchCronJob>[] = [
  gauge('kube_cronjob_created', 'Unix creation timestamp', ({ metadata }) =>
    seconds(metadata.creationTimestamp),
  ),
  gauges('kube_cronjob_info', 'Info about cronjob.', ({ spec }) => [
    [{ schedule: spec.schedule, concurrency_policy: spec.concurrencyPolicy, timezone: spec.timeZone }, 1],
  ]),
  gauge(
    'kube_cronjob_spec_suspend',
    'Suspend flag tells the controller to suspend subsequent executions.',
    ({ spec }) => spec.suspend === true,
  ),
  gauge(
    'kube_cronjob_status_active',
    'The number of currently running jobs of the CronJob.',
    ({ status }) => status.active?.length ?? 0,
  ),
  gauge(
    'kube_cronjob_status_last_schedule_time',
    'LastScheduleTime keeps information of when was the last time the job was successfully scheduled.',
    ({ status }) => seconds(status.lastScheduleTime),
  ),
  gauge(
    'kube_cronjob_status_last_successful_time',
    'LastSuccessfulTime keeps information of when was the last time the job was completed successfully.',
    ({ status }) => seconds(status.lastSuccessfulTime),
  ),
];

export const autoscalerFamilies: readonly Family<HorizontalPodAutoscaler>[] = [
  gauge(
    'kube_horizontalpodautoscaler_spec_min_replicas',
    'Lower limit for the number of pods that can be set by the autoscaler, default 1.',
    ({ spec }) => spec.minReplicas ?? 1,
  ),
  gauge(
    'kube_horizontalpodautoscaler_spec_max_replicas',
    'Upper limit for the number of pods that can be set by the autoscaler; cannot be smaller than MinReplicas.',
    ({ spec }) => spec.maxReplicas,
  ),
  gauge(
    'kube_horizontalpodautoscaler_status_current_replicas',
    'Current number of replicas of pods managed by this autoscaler.',
    ({ status }) => status.currentReplicas ?? 0,
  ),
  gauge(
    'kube_horizontalpodautoscaler_status_desired_replicas',
    'Desired number of replicas of pods managed by this autoscaler.',
    ({ status }) => status.desiredReplicas ?? 0,
  ),
  gauges('kube_horizontalpodautoscaler_status_condition', 'The condition of this autoscaler.', ({ status }) =>
    conditionSamples(status.conditions),
  ),
];

/**
 * Metrics for Gantry jobs. Progress is measured in ready tasks for service jobs, and in succeeded tasks for
 * batch jobs.
 */
export const jobFamilies: readonly Family<Job>[] = [
  gauges('gantry_job_info', 'Information about a job.', ({ spec }) => [
    [{ type: spec.type, queue: spec.queue }, 1],
  ]),
  gauge(
    'gantry_job_wanted_tasks',
    'Desired number of tasks of a Gantry job; for a job of type Batch, the desired number of completions.',
    desiredTaskCount,
  ),
  gauge(
    'gantry_job_tasks',
    'Number of tasks that have not terminated.',
    ({ status }) => status.replicas ?? 0,
  ),
  gauge('gantry_job_ready_tasks', 'Number of ready tasks.', ({ status }) => status.readyReplicas ?? 0),
  gauge(
    'gantry_job_succeeded_tasks',
    'Number of succeeded tasks of a batch job.',
    ({ status }) => status.succeeded,
  ),
  gauge(
    'gantry_job_failed_tasks',
    'Number of failed task attempts of a batch job.',
    ({ status }) => status.failed,
  ),
  gauges('gantry_job_condition', 'The conditions of a job.', ({ status }) =>
    conditionSamples(status.conditions),
  ),
];
