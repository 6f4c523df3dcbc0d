/**
 * Validates the data flow of a workflow definition. expression-rules.ts checks its expressions, and that an input
 * artifact comes from a step that has finished by then. Pure functions.
 */
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { isPlainPath } from '../../meta/names.ts';
import { bucketUrlProblem } from '../bucket.ts';
import { forbidden, objectNameCauses, requiredValue } from '../causes.ts';
import type { Checks } from './checks.ts';
import type { StepJobSpec, WorkflowDefinition, WorkflowStep } from './definition.ts';
import { stepDataFields } from './step-data.ts';
import { unknownName } from './values.ts';
import { jobSpecOf, stepsIn } from './workflow-state.ts';

const dataFields = Object.keys(stepDataFields) as (keyof typeof stepDataFields)[];

export function* dataChecks(definition: WorkflowDefinition, path: string): Checks {
  const located = stepsIn(definition, path);
  const steps = new Map(located.map(({ step }) => [step.name, step]));
  for (const { step, path: at } of located) {
    const used = dataFields.filter((field) => step[field] !== undefined);
    if (used.length === 0) continue;
    const job = jobSpecOf(definition, step);
    if (!job || job.type === 'Service') {
      yield used.map((field) => forbidden(`${at}.${field}`, 'requires a step that runs a Batch job'));
      continue;
    }
    yield [
      ...jobCauses(step, job).map(({ field, message }) =>
        step.job
          ? { field: `${at}.job.${field}`, message }
          : { field: `${at}.jobTemplate`, message: `the job's ${field} ${message}` },
      ),
      ...causeIf(
        `${at}.artifacts`,
        step.artifacts !== undefined && !definition.artifactStore && 'requires artifactStore',
      ),
      ...pathCauses(step, job, `${at}.artifacts`),
      ...inputCauses(step, steps, `${at}.artifacts`),
    ];
  }
}

export function storeCauses({ artifactStore }: WorkflowDefinition, at: string): Cause[] {
  if (!artifactStore) return [];
  const { claimName, s3 } = artifactStore;
  if (claimName !== undefined && !s3) return objectNameCauses(claimName, `${at}.claimName`);
  if (claimName !== undefined || !s3) return causeIf(at, 'must specify exactly one of claimName and s3');
  return [
    ...causeIf(`${at}.s3.url`, bucketUrlProblem(s3.url)),
    ...(s3.secretName === undefined ? [] : objectNameCauses(s3.secretName, `${at}.s3.secretName`)),
    ...(s3.secretName === undefined && !s3.instanceRole
      ? [requiredValue(`${at}.s3.secretName`, 'name a Secret with the keys, or set instanceRole')]
      : []),
    ...causeIf(
      `${at}.s3.kmsKeyId`,
      s3.kmsKeyId !== undefined &&
        s3.serverSideEncryption !== 'aws:kms' &&
        'requires serverSideEncryption: aws:kms',
    ),
  ];
}

/** Checks that a step's job is compatible with its data flow. The field paths are relative to the job's spec. */
function jobCauses(step: WorkflowStep, job: StepJobSpec): Cause[] {
  const hasResult = Boolean(step.outputs?.length || step.artifacts?.outputs?.length);
  const isFanOut = step.forEach !== undefined;
  const isSingle = job.completions === 1;
  const refuse = (fields: readonly (keyof StepJobSpec)[], why: string): Cause[] =>
    fields.flatMap((field) => causeIf(field, job[field] !== undefined && `may not be set ${why}`));
  const { restartPolicy, containers, initContainers = [], volumes = [] } = job.template.spec;
  const reserved = [...containers, ...initContainers, ...volumes].find(({ name }) =>
    name.startsWith('gantry-'),
  );
  return [
    ...refuse(['outputs'], "in a step; use the step's own field outputs"),
    ...(isFanOut ? refuse(['gang', 'distributed', 'indexEnv'], 'in a step with forEach') : []),
    ...(isFanOut || hasResult
      ? refuse(['skipIndexes', 'successPolicy'], 'in a step with forEach or outputs')
      : []),
    ...causeIf('completions', isFanOut && !isSingle && 'may not be set, because forEach determines it'),
    ...causeIf(
      'completionMode',
      isFanOut && job.completionMode === 'NonIndexed' && 'must be Indexed with forEach',
    ),
    ...causeIf(
      'completions',
      hasResult &&
        !isFanOut &&
        !isSingle &&
        !job.distributed &&
        'must be 1 in a step with outputs; use forEach or distributed to run several tasks',
    ),
    ...causeIf(
      'template.spec.restartPolicy',
      hasResult &&
        restartPolicy !== 'Never' &&
        "must be Never in a step with outputs, so that a retry does not find a failed attempt's files",
    ),
    ...causeIf(
      'template.spec',
      step.artifacts &&
        reserved &&
        `may not use the name "${reserved.name}": a step with artifacts reserves the prefix gantry-`,
    ),
  ];
}

function pathCauses({ artifacts = {} }: WorkflowStep, job: StepJobSpec, at: string): Cause[] {
  const { containers, initContainers = [] } = job.template.spec;
  const mounts = [...containers, ...initContainers].flatMap(({ volumeMounts = [] }) => volumeMounts);
  const directoryOf = (path: string): string => `${path}/`.replace(/\/+/g, '/');
  const mounted = new Set(mounts.map(({ mountPath }) => directoryOf(mountPath)));
  const taken = ['/proc/', '/sys/', '/var/run/gantry/'];
  return (['inputs', 'outputs'] as const).flatMap((side) =>
    (artifacts[side] ?? []).flatMap(({ path }, index) => {
      const field = `${at}.${side}[${index}].path`;
      if (!isPlainPath(path)) return causeIf(field, "must be an absolute path other than '/', without '..'");
      const directory = directoryOf(path);
      if (mounted.has(directory))
        return causeIf(field, 'a container of the job mounts a volume at this path');
      const other = taken.find((each) => each.startsWith(directory) || directory.startsWith(each));
      taken.push(directory);
      return causeIf(field, other && `must not be, contain or be inside ${other.slice(0, -1)}`);
    }),
  );
}

function inputCauses(
  { name: own, artifacts }: WorkflowStep,
  steps: ReadonlyMap<string, WorkflowStep>,
  at: string,
): Cause[] {
  return (artifacts?.inputs ?? []).flatMap(({ step, name, index }, position) => {
    const source = steps.get(step);
    if (!source || step === own) return [];
    const known = (source.artifacts?.outputs ?? []).map((output) => output.name);
    const field = `${at}.inputs[${position}]`;
    return [
      ...causeIf(
        `${field}.name`,
        !known.includes(name) && `step "${step}": ${unknownName('artifact', name, known)}`,
      ),
      ...causeIf(
        `${field}.index`,
        index !== undefined &&
          source.forEach === undefined &&
          `may not be set, because step "${step}" has no forEach`,
      ),
    ];
  });
}
