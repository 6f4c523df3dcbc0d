/**
 * Adds the volumes, mounts and containers by which a step's tasks read and write artifacts. Pure functions.
 *
 * Invariant: every task writes to a directory that is named after its UID, and later steps get only the directory of
 * the task that succeeded. Nothing is renamed or overwritten, so a failed attempt cannot affect a result.
 */
import { finalContainerAnnotation } from '../../../../api/kinds/jobs/job-labels.ts';
import type { Job, Workflow } from '../../../../api/kinds/resources.ts';
import type { Container } from '../../../../api/kinds/tasks/task-spec.ts';
import type { VolumeMount } from '../../../../api/kinds/tasks/task-volume-mounts.ts';
import type { Volume } from '../../../../api/kinds/tasks/task-volumes.ts';
import { paths } from './artifact-scripts.ts';
import {
  inputsVolume,
  type ScriptRun,
  type StoreAccess,
  scriptContainer,
  storeVolume,
  storeVolumes,
} from './store-access.ts';

type Template = Job['spec']['template'];

export interface ArtifactPlan extends StoreAccess {
  /** A gathered input combines all items of a fan-out. Any other is read from the directory in `sourceVariable`. */
  inputs: readonly { path: string; isGathered: boolean }[];
  outputs: readonly { name: string; path: string }[];
  /** The result of `stepDirectory`. */
  directory: string;
  /** Whether the step has `cache`. */
  isCacheable: boolean;
}

export const sourceVariable = (position: number): string => `GANTRY_ARTIFACT_${position}`;

/** Returns the directory in the store that holds one directory for each task of the step. */
export function stepDirectory({ metadata: { namespace, name, uid = '' } }: Workflow, step: string): string {
  return `${namespace}/${name}-${uid.slice(0, 8)}/${step}`;
}

/** For a bucket, a temporary directory with a subdirectory for each output. */
const outputsVolume = 'gantry-outputs';

export function withArtifacts({ metadata, spec }: Template, plan: ArtifactPlan): Template {
  const mounts = plan.store.s3 ? bucketMounts(plan) : claimMounts(plan);
  const withMounts = <C extends Container>(container: C): C => ({
    ...container,
    volumeMounts: [...(container.volumeMounts ?? []), ...mounts],
  });
  const containersOf = (run?: ScriptRun): Container[] => (run ? [scriptContainer(run, plan, spec)] : []);
  const initContainers = [...containersOf(providing(plan)), ...(spec.initContainers ?? []).map(withMounts)];
  const final = saving(plan);
  const temporary = final && plan.store.s3 ? [{ name: outputsVolume, emptyDir: {} } as Volume] : [];
  return {
    metadata: final
      ? { ...metadata, annotations: { ...metadata.annotations, [finalContainerAnnotation]: final.name } }
      : metadata,
    spec: {
      ...spec,
      volumes: [...(spec.volumes ?? []), ...storeVolumes(plan), ...temporary],
      containers: [...spec.containers.map(withMounts), ...containersOf(final)],
      ...(initContainers.length > 0 ? { initContainers } : {}),
    },
  };
}

/**
 * Returns the container that provides the input artifacts. A store on a volume needs this container too, to detect
 * a deleted input. The node would otherwise mount an empty directory in its place.
 */
function providing({ inputs }: ArtifactPlan): ScriptRun | undefined {
  if (inputs.length === 0) return undefined;
  const args = inputs.flatMap(({ isGathered }, at) => (isGathered ? [] : [`${at} $(${sourceVariable(at)})`]));
  return { name: 'gantry-inputs', script: 'provide', args };
}

function saving({ store, outputs, directory, isCacheable }: ArtifactPlan): ScriptRun | undefined {
  if (outputs.length === 0 || !(store.s3 || isCacheable)) return undefined;
  const source = store.s3
    ? { name: outputsVolume }
    : { name: storeVolume, subPathExpr: `${directory}/$(GANTRY_TASK_UID)` };
  return {
    name: 'gantry-outputs',
    script: 'save',
    args: outputs.map(({ name }) => name),
    env: { DIRECTORY: directory },
    mounts: [{ ...source, mountPath: paths.outputs, readOnly: false }],
  };
}

const providedInput = (mountPath: string, position: number): VolumeMount => ({
  name: inputsVolume,
  subPath: String(position),
  mountPath,
  readOnly: true,
});

/** Mounts artifacts as subdirectories of the claim. An input from all items of a fan-out is a directory of links. */
function claimMounts({ inputs, outputs, directory }: ArtifactPlan): VolumeMount[] {
  const name = storeVolume;
  return [
    ...inputs.map(({ path, isGathered }, position) =>
      isGathered
        ? providedInput(path, position)
        : { name, subPathExpr: `$(${sourceVariable(position)})`, mountPath: path, readOnly: true },
    ),
    ...(inputs.some(({ isGathered }) => isGathered)
      ? [{ name, mountPath: paths.store, readOnly: true }]
      : []),
    ...outputs.map((output) => ({
      name,
      subPathExpr: `${directory}/$(GANTRY_TASK_UID)/${output.name}`,
      mountPath: output.path,
      readOnly: false,
    })),
  ];
}

/** Mounts artifacts as temporary directories. One container downloads the inputs, and another uploads the outputs. */
function bucketMounts({ inputs, outputs }: ArtifactPlan): VolumeMount[] {
  return [
    ...inputs.map(({ path }, position) => providedInput(path, position)),
    ...outputs.map(({ name, path }) => ({
      name: outputsVolume,
      subPath: name,
      mountPath: path,
      readOnly: false,
    })),
  ];
}
