/**
 * Adds the volumes, mounts and containers by which a step's tasks read and write artifacts. Pure functions.
 *
 * Invariant: every task writes to a directory that is named after its UID, and later steps get only the directory of
 * the task that succeeded. Nothing is renamed or overwritten, so a failed attempt cannot affect a result.
 */
import { finalContainerAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-spec.ts';
import type { VolumeMount } from '../../../api/kinds/tasks/task-volume-mounts.ts';
import type { Volume } from '../../../api/kinds/tasks/task-volumes.ts';
import type { ArtifactStore } from '../../../api/kinds/workflows/step-data.ts';
import type { StepContext } from '../step-context.ts';
import { downloadScript, linkScript, paths, uploadScript } from './artifact-scripts.ts';

type Template = Job['spec']['template'];

export interface ArtifactPlan {
  store: ArtifactStore;
  /** The source of an input that is not gathered is in the variable `sourceVariable(position)`. */
  inputs: readonly { path: string; isGathered: boolean }[];
  /** The ConfigMaps that list the items of the gathered inputs. */
  lists: readonly string[];
  /** Whether an input comes from another workflow through the cache, so that it may have been deleted since. */
  hasCachedInput: boolean;
  outputs: readonly { name: string; path: string }[];
  /** The result of `attemptsDirectory`. */
  directory: string;
}

/** What a kind of store adds to a task. `mounts` are for the user's containers. */
interface Additions {
  volumes: Volume[];
  mounts: VolumeMount[];
  before?: Helper;
  after?: Helper;
}

interface Helper {
  script: string;
  args: string[];
  env?: Record<string, string>;
  mounts: VolumeMount[];
}

export const sourceVariable = (position: number): string => `GANTRY_ARTIFACT_${position}`;

/** Returns the directory in the store that holds one directory for each task of the step. */
export function attemptsDirectory({ workflow, step }: Pick<StepContext, 'workflow' | 'step'>): string {
  const { namespace, name, uid = '' } = workflow.metadata;
  return `${namespace}/${name}-${uid.slice(0, 8)}/${step.name}/attempts`;
}

export function withArtifacts(template: Template, plan: ArtifactPlan): Template {
  const { metadata, spec } = template;
  const { s3, claimName = '' } = plan.store;
  const { volumes, mounts, before, after } = s3 ? bucketAdditions(s3, plan) : claimAdditions(claimName, plan);
  const withMounts = <C extends Container>(container: C): C => ({
    ...container,
    volumeMounts: [...(container.volumeMounts ?? []), ...mounts],
  });
  const build = (name: string, helper: Helper | undefined): Container[] =>
    helper ? [{ name, ...helperContainer(helper, spec, plan.store.image) }] : [];
  const initContainers = [...build('gantry-inputs', before), ...(spec.initContainers ?? []).map(withMounts)];
  const annotations = { ...metadata.annotations, [finalContainerAnnotation]: 'gantry-outputs' };
  return {
    metadata: after ? { ...metadata, annotations } : metadata,
    spec: {
      ...spec,
      volumes: [...(spec.volumes ?? []), ...volumes],
      containers: [...spec.containers.map(withMounts), ...build('gantry-outputs', after)],
      ...(initContainers.length > 0 ? { initContainers } : {}),
    },
  };
}

const mount = (name: string, mountPath: string, readOnly = false): VolumeMount => ({
  name,
  mountPath,
  readOnly,
});
const emptyDir = (name: string): Volume => ({ name, emptyDir: {} }) as Volume;
const inputVolume = (position: number): string => `gantry-input-${position}`;
const outputVolume = (position: number): string => `gantry-output-${position}`;

/** Artifacts are subdirectories of the volume. A gathered input is a directory of links to them. */
function claimAdditions(claimName: string, plan: ArtifactPlan): Additions {
  const { inputs, outputs, directory } = plan;
  const name = 'gantry-artifacts';
  const gathered = inputs.flatMap(({ isGathered }, position) => (isGathered ? [position] : []));
  const wholeStore = mount(name, paths.store, true);
  const { volumes, ...helper } = inputHelper(plan, gathered);
  const needsHelper = plan.lists.length > 0 || plan.hasCachedInput;
  return {
    volumes: [{ name, persistentVolumeClaim: { claimName } } as Volume, ...volumes],
    mounts: [
      ...inputs.map(({ path, isGathered }, position) =>
        isGathered
          ? mount(inputVolume(position), path, true)
          : { ...mount(name, path, true), subPathExpr: `$(${sourceVariable(position)})` },
      ),
      ...(gathered.length > 0 ? [wholeStore] : []),
      ...outputs.map((output) => ({
        ...mount(name, output.path),
        subPathExpr: `${directory}/$(GANTRY_TASK_UID)/${output.name}`,
      })),
    ],
    ...(needsHelper
      ? { before: { ...helper, script: linkScript, mounts: [...helper.mounts, wholeStore] } }
      : {}),
  };
}

/** Artifacts are temporary directories, which one container fills before the program and another saves after it. */
function bucketAdditions(s3: NonNullable<ArtifactStore['s3']>, plan: ArtifactPlan): Additions {
  const { inputs, outputs, directory } = plan;
  const { origin } = new URL(s3.url);
  const env = {
    RCLONE_S3_PROVIDER: 'Other',
    RCLONE_S3_ENDPOINT: origin,
    RCLONE_S3_REGION: s3.region ?? '',
    BUCKET: s3.url.replace(/^https?:\/\/[^/]+\//, '').replace(/\/$/, ''),
  };
  const secret = mount('gantry-artifacts', paths.secret, true);
  const { volumes, args, mounts } = inputHelper(plan, [...inputs.keys()]);
  const after = {
    script: uploadScript,
    args: outputs.map(({ name }) => name),
    env: { ...env, DIRECTORY: directory },
    mounts: [
      secret,
      ...outputs.map(({ name }, at) => mount(outputVolume(at), `${paths.outputs}/${name}`, true)),
    ],
  };
  return {
    volumes: [
      { name: secret.name, secret: { secretName: s3.secretName } } as Volume,
      ...volumes,
      ...outputs.map((_, position) => emptyDir(outputVolume(position))),
    ],
    mounts: [
      ...inputs.map(({ path }, position) => mount(inputVolume(position), path, true)),
      ...outputs.map(({ path }, position) => mount(outputVolume(position), path)),
    ],
    ...(inputs.length > 0
      ? { before: { script: downloadScript, args, env, mounts: [secret, ...mounts] } }
      : {}),
    ...(outputs.length > 0 ? { after } : {}),
  };
}

/** Returns what a container needs to fill the inputs at these positions, each of which gets a volume. */
function inputHelper({ inputs, lists }: ArtifactPlan, positions: readonly number[]) {
  const sources = lists.map((name) => ({ configMap: { name } }));
  const listVolumes =
    lists.length > 0 ? [{ name: 'gantry-input-lists', projected: { sources } } as Volume] : [];
  return {
    volumes: [...positions.map((position) => emptyDir(inputVolume(position))), ...listVolumes],
    args: inputs.flatMap(({ isGathered }, at) => (isGathered ? [] : [`${at} $(${sourceVariable(at)})`])),
    mounts: [
      ...positions.map((position) => mount(inputVolume(position), `${paths.inputs}/${position}`)),
      ...listVolumes.map(({ name }) => mount(name, paths.lists, true)),
    ],
  };
}

const nobody = 65534;

/** The container runs as the step's first container does, so that admission accepts it and it can read the files. */
function helperContainer(
  { script, args, env = {}, mounts }: Helper,
  spec: Template['spec'],
  image: string | undefined,
): Omit<Container, 'name'> {
  const own = spec.containers[0]?.securityContext;
  const { runAsNonRoot, runAsUser } = { ...spec.securityContext, ...own };
  const literal = (text: string): string => text.replaceAll('$', '$$$$');
  return {
    ...(image === undefined ? {} : { image }),
    command: ['sh', '-euc', literal(script), 'sh', ...args],
    env: Object.entries(env).map(([name, value]) => ({ name, value: literal(value) })),
    volumeMounts: mounts,
    resources: { requests: { cpu: '10m', memory: '32Mi' }, limits: { cpu: '2', memory: '512Mi' } },
    securityContext: { ...own, ...(runAsNonRoot && runAsUser === undefined ? { runAsUser: nobody } : {}) },
    terminationMessagePolicy: 'FallbackToLogsOnError',
  };
}
