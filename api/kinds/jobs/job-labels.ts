/** Labels and annotations the job controller puts on every task. Apart from job.ts, so that clients need not load its schema. */
export const jobNameLabel = 'gantry.dev/job';
/** A job's name is the value of that label. */
export const maxJobNameLength = 63;
export const taskIndexLabel = 'gantry.dev/index';
export const templateHashLabel = 'gantry.dev/template-hash';

/** Annotation of a task that was made during an update, of the version before. */
export const keptVersionAnnotation = 'gantry.dev/kept-version';

/** Annotation of a task: how many attempts of its index failed before it. */
export const indexFailureCountAnnotation = 'gantry.dev/index-failure-count';

/** Annotation of a job: the hash of the template that its update is to go on with, after the canaries. */
export const promotedTemplateAnnotation = 'gantry.dev/promoted-template';

/** Annotation of a job that follows its settings: the last states that it took up, in words of task-settings.ts. */
export const followedAnnotation = 'gantry.dev/followed-settings';

/** Annotation of a cron job's jobs and their tasks: the time on the schedule that they are for. */
export const scheduledAtAnnotation = 'gantry.dev/scheduled-at';

/** Label of the tasks in a queue: its name. Of a namespace: the queue of its jobs, Pods and Reservations. */
export const queueLabel = 'gantry.dev/queue';

/** Label that users give tasks: the reservation in their namespace whose room they may use. */
export const reservationLabel = 'gantry.dev/reservation';

/** Label of a workflow's jobs: its name. */
export const workflowLabel = 'gantry.dev/workflow';

/** Label of the tasks of a framework: its name. */
export const frameworkLabel = 'gantry.dev/framework';

/** On whose behalf a framework that names no role is offered room. */
export const everybodysRole = '*';
