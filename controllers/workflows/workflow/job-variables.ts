/** Passes values to the programs of a job as environment variables. Pure functions. */

import type { StepJobSpec } from '../../../api/kinds/workflows/definition.ts';
import { textProblem, type Values, valueText } from '../../../api/kinds/workflows/values.ts';
import { escapeVariables } from '../../toolkit/escape-variables.ts';
import { StepError } from './step-error.ts';

/** Linux limits each variable, with its name, to 128 KiB. */
const maxVariableBytes = 127 * 1024;

/**
 * Returns the job with the variables in every container. They replace variables of the same names, and come
 * first, so that the container's other variables can refer to them. Throws StepError.
 */
export function withVariables(job: StepJobSpec, values: Values): StepJobSpec {
  const variables = Object.entries(values).map(([name, value]) => ({
    name,
    value: escapeVariables(variableText(name, value)),
  }));
  if (variables.length === 0) return job;
  requireRoomInContainers(job, variables);
  const copy = structuredClone(job);
  const { initContainers = [], containers } = copy.template.spec;
  for (const container of [...initContainers, ...containers])
    container.env = [
      ...variables,
      ...(container.env ?? []).filter(({ name }) => !Object.hasOwn(values, name)),
    ];
  return copy;
}

/** The limit on the text added to a job's containers. The API server would refuse a larger job anyway. */
const maxAddedBytes = 2 * 1024 ** 2;

/** Throws StepError if copying `added` into every container would add more than `maxAddedBytes` to the job. */
export function requireRoomInContainers({ template: { spec } }: StepJobSpec, added: unknown): void {
  const count = spec.containers.length + (spec.initContainers?.length ?? 0);
  const kib = Math.ceil((count * Buffer.byteLength(JSON.stringify(added))) / 1024);
  if (kib * 1024 > maxAddedBytes)
    throw new StepError(
      'InvalidJob',
      `the variables and artifacts of the step would add ${kib} KiB to its ${count} containers; pass large data as files`,
    );
}

/** Returns the text of a variable. Throws StepError if no process could receive it. */
export function variableText(name: string, value: unknown): string {
  const text = valueText(value);
  const bytes = Buffer.byteLength(text);
  if (text.includes('\0'))
    throw new StepError('InvalidVariable', `env.${name}: the value contains a NUL character`);
  const problem = textProblem(text);
  if (problem) throw new StepError('InvalidVariable', `env.${name}: the value ${problem}`);
  if (bytes > maxVariableBytes)
    throw new StepError(
      'InvalidVariable',
      `env.${name}: the value has ${bytes} bytes, but the limit is ${maxVariableBytes}; pass it as a file instead`,
    );
  return text;
}
