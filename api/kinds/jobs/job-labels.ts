/**
 * Well-known labels and annotations of jobs and their tasks. Separate from job.ts, so that clients need not
 * load the Job schema.
 */
export const jobNameLabel = 'gantry.dev/job';
/**
 * The maximum length of a job name. It equals the limit for a label value, because the name is stored in the
 * `gantry.dev/job` label.
 */
export const maxJobNameLength = 63;
export const taskIndexLabel = 'gantry.dev/index';
export const templateHashLabel = 'gantry.dev/template-hash';
/** The template hash label starts with this while the job controller resizes the task. */
export const resizingPrefix = 'resizing-';
/** Label on the tasks beyond a job's core replicas (`spec.surplus`): the name of their PriorityClass. */
export const surplusLabel = 'gantry.dev/surplus';

/**
 * Annotation on a task that was created during a rolling update, but from the job's previous template instead
 * of the new one.
 */
export const keptVersionAnnotation = 'gantry.dev/kept-version';

/** Annotation on a task: the number of earlier attempts of its index that failed. */
export const indexFailureCountAnnotation = 'gantry.dev/index-failure-count';

/**
 * Annotation on a job. It records that a canary rollout has been promoted, which allows the new template to
 * be rolled out beyond the canary tasks. The value is the hash of the promoted template.
 */
export const promotedTemplateAnnotation = 'gantry.dev/promoted-template';

/**
 * Annotation on a job with `spec.update.follow: settings`. Such a job starts a rollout when one of its
 * ConfigMaps or Secrets changes. The annotation lists the versions of those objects that were last rolled
 * out. See config-pins.ts for the format.
 */
export const followedAnnotation = 'gantry.dev/followed-settings';

/**
 * Annotation on a job that runs the pods of Kubernetes workloads. It lists the workloads that were deleted
 * with `--cascade=orphan`, separated by commas. The job neither replaces nor deletes their pods.
 */
export const orphanedAnnotation = 'gantry.dev/orphaned';

/** Annotation on a template, which `gantry rollout restart` and `kubectl rollout restart` set. */
export const restartedAtAnnotation = 'kubectl.kubernetes.io/restartedAt';

/** Annotation on a Batch job: `gantry apply` replaces the job if it has changed or failed. */
export const rerunAnnotation = 'gantry.dev/rerun';
/** The only value of `rerunAnnotation`. */
export const rerunOnChange = 'on-change';

/** Annotation on the jobs of a CronJob, their tasks, and the runs of a CronWorkflow: the scheduled time. */
export const scheduledAtAnnotation = 'gantry.dev/scheduled-at';

/**
 * Label that names a queue. On a task, it is the queue that the task belongs to. On a namespace, it is the
 * default queue for the namespace's jobs, Pods and Reservations.
 */
export const queueLabel = 'gantry.dev/queue';

/**
 * Label that users set on a task to let it use reserved capacity. The value is the name of a Reservation in
 * the task's namespace.
 */
export const reservationLabel = 'gantry.dev/reservation';

/** Label on the jobs of a Workflow: the name of the Workflow. */
export const workflowLabel = 'gantry.dev/workflow';

/** Label on the jobs of a Workflow: the name of the step. */
export const workflowStepLabel = 'gantry.dev/workflow-step';

/**
 * Annotation on a task: the name of a container that starts only after all other containers have succeeded. Workflows
 * upload artifacts in such a container.
 */
export const finalContainerAnnotation = 'gantry.dev/final-container';

/** Label on the ConfigMaps that hold the outputs of a job: the name of the job. */
export const outputsOfLabel = 'gantry.dev/outputs-of';

/** Label on the Workflows that a CronWorkflow starts: the name of the CronWorkflow. */
export const cronWorkflowLabel = 'gantry.dev/cron-workflow';

/** Label on the Workflows that a Backfill starts: the name of the Backfill. */
export const backfillLabel = 'gantry.dev/backfill';

/** Label on the tasks of a Mesos framework: the name of the Framework. */
export const frameworkLabel = 'gantry.dev/framework';

/** The default Mesos role, under which a framework that specifies no role receives offers. */
export const defaultMesosRole = '*';

/** The label of a namespace that names the RuntimeClass which all of its tasks get. */
export const runtimeClassLabel = 'gantry.dev/runtime-class';
