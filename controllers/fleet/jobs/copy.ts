/** Builds the copy of a hub's job that runs in a member cluster. Pure functions. */
import { forwardedFields } from '../../../api/kinds/fleet/dispatch-names.ts';
import { BatchJob, Job, type Resource } from '../../../api/kinds/resources.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';
import type { Draft, Patch } from '../../../client/client.ts';
import { type JsonObject, omitFields } from '../../../lib/json.ts';

export type Copy = Job | BatchJob;
export const copyResources: readonly Resource<Copy>[] = [Job, BatchJob];

/**
 * Annotation on a job's copy in a member cluster, set by the hub. The ID of the dispatch attempt. It is emptied
 * when the copy starts.
 */
const preparedAnnotation = 'gantry.dev/prepared-for';
/** Annotation on a job's copy in a member cluster, set by the hub. The UID of the job at the hub. */
const hubJobAnnotation = 'gantry.dev/hub-job-uid';

/** Spec fields that the copy omits. With a TTL, a member could delete the copy before the hub has read the result. */
const hubFields = ['placement', 'ttlSecondsAfterFinished', 'notify'];
const gantryDefaults = ['type', 'update', 'disconnect', 'runPolicy'];
const batchFields = [
  ...forwardedFields,
  'template',
  'completionMode',
  'podFailurePolicy',
  'podReplacementPolicy',
  'successPolicy',
  'backoffLimitPerIndex',
];
const generatedLabels = new Set(
  ['controller-uid', 'job-name'].flatMap((name) => [name, `batch.kubernetes.io/${name}`]),
);
const defaultLostAfterSeconds = 60;
const indexVariable = {
  name: 'GANTRY_TASK_INDEX',
  valueFrom: { fieldRef: { fieldPath: "metadata.annotations['batch.kubernetes.io/job-completion-index']" } },
};

export function attemptId({ metadata, status }: Job): string {
  return `${metadata.uid}/${status.dispatch?.attempt}`;
}

export function preparedFor({ metadata }: Copy): string | undefined {
  return metadata.annotations?.[preparedAnnotation] || undefined;
}

export function isStartedCopyOf(copy: Copy, { metadata: { uid } }: Job): boolean {
  return copy.metadata.annotations?.[hubJobAnnotation] === uid && !preparedFor(copy) && !controllerOf(copy);
}

/**
 * Returns whether the hub will never start this copy of the job. A true result never changes back for the
 * same job.
 */
export function isAbandoned(copy: Copy, job: Job | undefined): boolean {
  if (preparedFor(copy) === undefined) return false;
  const { cluster, uid = copy.metadata.uid } = job?.status.dispatch ?? {};
  return !job || cluster === undefined || preparedFor(copy) !== attemptId(job) || uid !== copy.metadata.uid;
}

export function isOfBatchJob(job: Job): boolean {
  return controllerOf(job)?.apiVersion === BatchJob.apiVersion;
}

export function copyResource({ status }: Job): Resource<Copy> {
  return status.dispatch?.apiVersion === BatchJob.apiVersion ? BatchJob : Job;
}

/** Names a setting of the job that Kubernetes lacks. A member's strict validation finds any others in the template. */
export function gantryOnlySetting(job: Job): string | undefined {
  if (isOfBatchJob(job)) return undefined;
  const { runPolicy, disconnect, template } = job.spec;
  if (runPolicy === 'AtMostOnce') return 'runPolicy AtMostOnce';
  if (disconnect.lostAfterSeconds !== defaultLostAfterSeconds) return 'spec.disconnect';
  if (template.spec.containers.some(({ image }) => image === undefined))
    return 'a container without an image';
  const [field] = Object.keys(
    omitFields(job.spec, new Set([...hubFields, ...gantryDefaults, ...batchFields])),
  );
  return field && `spec.${field}`;
}

/** Returns a suspended copy. `owner` is the batch/v1 Job that the user submitted, if any. */
export function draftCopy(
  job: Job,
  owner: BatchJob | undefined,
  hubLabels: Readonly<Record<string, string>>,
): Draft<Copy> {
  const { labels = {}, annotations = {} } = (owner ?? job).metadata;
  const ofUser = (map: JsonObject): JsonObject =>
    Object.fromEntries(
      Object.entries(map).filter(([key]) => !/^(gantry\.dev|kubectl\.kubernetes\.io)\//.test(key)),
    );
  const spec = owner
    ? withoutGeneratedSelector(owner)
    : copyResource(job) === Job
      ? job.spec
      : asBatchSpec(job);
  return {
    metadata: {
      namespace: job.metadata.namespace,
      name: job.metadata.name,
      labels: { ...ofUser(omitFields(labels, generatedLabels)), ...hubLabels },
      annotations: {
        ...ofUser(annotations),
        [hubJobAnnotation]: job.metadata.uid,
        [preparedAnnotation]: attemptId(job),
      },
    },
    spec: { ...omitFields(spec, new Set(hubFields)), ...forwardedValues(job), suspend: true },
  } as Draft<Copy>;
}

function withoutGeneratedSelector({
  spec: { selector: _selector, manualSelector: _manual, template, ...spec },
}: BatchJob): JsonObject {
  const labels = omitFields(template.metadata.labels ?? {}, generatedLabels);
  return { ...spec, template: { ...template, metadata: { ...template.metadata, labels } } };
}

function asBatchSpec({ spec }: Job): JsonObject {
  const { completionMode = 'Indexed', template } = spec;
  const withIndex = (container: { env?: object[] }): object =>
    completionMode === 'Indexed'
      ? { ...container, env: [indexVariable, ...(container.env ?? [])] }
      : container;
  const { containers, initContainers } = template.spec;
  return {
    ...omitFields(spec, new Set(gantryDefaults)),
    completionMode,
    template: {
      ...template,
      spec: {
        ...template.spec,
        containers: containers.map(withIndex),
        initContainers: initContainers?.map(withIndex),
      },
    },
  };
}

function forwardedValues(job: Job): JsonObject {
  const { spec } = job;
  const values = {
    ...Object.fromEntries(forwardedFields.map((field) => [field, spec[field]])),
    suspend: spec.suspend ?? false,
  };
  // Without parallelism, a Gantry Job runs all its tasks at once, and a batch/v1 Job only one.
  return copyResource(job) === Job
    ? values
    : { ...values, parallelism: spec.parallelism ?? spec.completions };
}

/**
 * Returns the patch that starts or updates a copy, or undefined if the copy is up to date. The patch fails if
 * another object has taken the copy's name.
 */
export function copyPatch(job: Job, copy: Copy): Patch | undefined {
  const current: JsonObject = { suspend: false, ...copy.spec };
  const changes = Object.entries(forwardedValues(job))
    .filter(([field, value]) => value !== current[field])
    .map(([field, value]) => ({ op: value === undefined ? 'remove' : 'add', path: `/spec/${field}`, value }));
  if (preparedFor(copy) !== undefined)
    changes.push({
      op: 'add',
      path: `/metadata/annotations/${preparedAnnotation.replace('/', '~1')}`,
      value: '',
    });
  if (changes.length === 0) return undefined;
  return {
    type: 'json',
    body: [{ op: 'test', path: '/metadata/uid', value: copy.metadata.uid }, ...changes],
  };
}
