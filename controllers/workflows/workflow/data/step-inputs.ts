/** Evaluates what a step's tasks receive: the items of a fan-out, the variables, and the input artifacts. */
import type { ArtifactInput } from '../../../../api/kinds/workflows/step-data.ts';
import { mapInSlices } from '../../../../lib/in-turns.ts';
import type { Entries } from '../../../toolkit/config-map-chunks.ts';
import { variableText } from '../job-variables.ts';
import type { StartContext } from '../step-context.ts';
import { StepError } from '../step-error.ts';
import { sourceVariable } from './artifact-volumes.ts';
import { type ItemResult, loadResultTexts } from './step-results.ts';

export type Variables = Record<string, string>;

export interface StepInputs {
  /** The variables of each item of a fan-out, as JSON. Any other step has one entry, for all its tasks. */
  variables: string[];
  /** For each input artifact, whether it consists of all items of a fan-out. */
  artifacts: { path: string; isGathered: boolean }[];
  /** One line for each item of the gathered artifacts, in the format of artifact-scripts.ts. */
  lines: string[];
}

/** The limit for one item's variables. They become annotations of its task, which may have 256 KiB in all. */
const maxItemBytes = 100 * 1024;
const maxFanOutBytes = 32 * 1024 ** 2;
const maxSourceItems = 300_000;

export async function inputsOf(context: StartContext): Promise<StepInputs> {
  const { forEach, env = {}, artifacts: { inputs = [] } = {} } = context.step;
  const names = Object.keys(env);
  const indexed = inputs.filter(({ index }) => index !== undefined);
  const expressions = [
    ...Object.entries(env).map(([name, source]) => ({ field: `env.${name}`, source })),
    ...indexed.map(({ name, index = '' }) => ({ field: `index of artifact "${name}"`, source: index })),
  ];
  const sources = await sourcesOf(inputs, context);
  const rows = await context.evaluate({ expressions, forEach });
  const variablesOf = (row: string): string => {
    const values: unknown[] = JSON.parse(row);
    const variables = names.map((name, position) => [name, variableText(name, values[position])]);
    for (const [position, source] of sources.entries()) {
      if (source.isGathered) continue;
      const index =
        source.input.index === undefined ? 0 : values[names.length + indexed.indexOf(source.input)];
      variables.push([sourceVariable(position), selectedDirectory(source, index)]);
    }
    return JSON.stringify(Object.fromEntries(variables));
  };
  return {
    variables: forEach === undefined ? rows.map(variablesOf) : await perItem(rows, variablesOf),
    artifacts: sources.map(({ input: { path }, isGathered }) => ({ path, isGathered })),
    lines: sources.flatMap(({ input, isGathered, directories }, position) =>
      isGathered
        ? directories.map((directory, index) => `${position}/${index} ${directory}/${input.name}\n`)
        : [],
    ),
  };
}

function perItem(rows: readonly string[], variablesOf: (row: string) => string): Promise<string[]> {
  let totalBytes = 0;
  return mapInSlices(rows, (row, index) => {
    try {
      const variables = variablesOf(row);
      const bytes = Buffer.byteLength(variables);
      totalBytes += bytes;
      if (bytes > maxItemBytes || totalBytes > maxFanOutBytes)
        throw new StepError(
          'InvalidVariable',
          'the variables may have 100 KiB for one item and 32 MiB for all items; pass large data as artifacts',
        );
      return variables;
    } catch (error) {
      throw error instanceof StepError
        ? new StepError(error.reason, `item ${index}: ${error.message}`)
        : error;
    }
  });
}

interface Source {
  input: ArtifactInput;
  /** The directory in the store that holds the artifact, for each item of the step that produced it. */
  directories: string[];
  isGathered: boolean;
}

async function sourcesOf(inputs: readonly ArtifactInput[], context: StartContext): Promise<Source[]> {
  const sources: Source[] = [];
  let items = 0;
  for (const input of inputs) {
    const { step, status } = context.stepNamed(input.step) ?? {};
    if (status?.phase !== 'Complete')
      throw new StepError(
        'ArtifactUnavailable',
        `artifact "${input.name}" does not exist, because step "${input.step}" did not complete`,
      );
    const known = sources.find((other) => other.input.step === input.step)?.directories;
    const texts = known ? [] : await loadResultTexts(status.results ?? [], context);
    const directories =
      known ?? (await mapInSlices(texts, (text) => (JSON.parse(text) as ItemResult).artifacts ?? ''));
    const isGathered = step?.forEach !== undefined && input.index === undefined;
    if (isGathered || !known) items += directories.length;
    if (items > maxSourceItems)
      throw new StepError(
        'ArtifactUnavailable',
        `the input artifacts may come from ${maxSourceItems} items in all; put the files of an item into one artifact`,
      );
    sources.push({ input, directories, isGathered });
  }
  return sources;
}

function selectedDirectory({ input, directories }: Source, index: unknown): string {
  const directory = typeof index === 'number' ? directories[index] : undefined;
  if (directory !== undefined) return `${directory}/${input.name}`;
  const problem =
    directories.length === 0
      ? 'the step had no items'
      : `index must be an integer from 0 to ${directories.length - 1}, but is ${excerptOf(index)}`;
  throw new StepError('ArtifactUnavailable', `artifact "${input.name}" of step "${input.step}": ${problem}`);
}

function excerptOf(value: unknown): string {
  const text = JSON.stringify(value);
  return text.length > 60 ? `${text.slice(0, 60)}...` : text;
}

/** Groups the lines into files of 500, so that the volume that holds them has few files even for a large fan-out. */
export function listFiles(lines: readonly string[]): Entries {
  const linesPerFile = 500;
  return Array.from({ length: Math.ceil(lines.length / linesPerFile) }, (_, file) => [
    String(file),
    lines.slice(file * linesPerFile, (file + 1) * linesPerFile).join(''),
  ]);
}
