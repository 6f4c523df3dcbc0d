/** Evaluates what a step's tasks receive: the items of a fan-out, the variables, and the input artifacts. */
import { toCel } from '../../../api/kinds/workflows/expressions.ts';
import type { ArtifactInput } from '../../../api/kinds/workflows/step-data.ts';
import type { Entries } from '../../config-map-chunks.ts';
import { variableText } from '../job-variables.ts';
import type { StartContext } from '../step-context.ts';
import { StepError } from '../step-error.ts';
import { sourceVariable } from './artifact-volumes.ts';
import { loadResults } from './step-results.ts';

type Variables = Record<string, string>;
type Item = { item: unknown; index: number };

export interface StepInputs {
  /** The variables of each item of a fan-out. Any other step has one entry, for all its tasks. */
  variables: Variables[];
  /** For each input artifact, whether it consists of all items of a fan-out. */
  artifacts: { path: string; isGathered: boolean }[];
  /** One line for each item of the gathered artifacts, in the format of artifact-scripts.ts. */
  lines: string[];
}

/** The maximum of a job's `completions`. */
const maxItems = 100_000;
/** The variables of an item are annotations of its task, which may have 256 KiB in all. */
const maxItemBytes = 100 * 1024;
const maxFanOutBytes = 32 * 1024 ** 2;

export async function inputsOf(context: StartContext): Promise<StepInputs> {
  const { step } = context;
  const sources: Source[] = [];
  for (const input of step.artifacts?.inputs ?? []) sources.push(await sourceOf(input, context));
  const variablesOf = (item?: Item): Variables => ({
    ...Object.fromEntries(
      Object.entries(step.env ?? {}).map(([name, source]) => [
        name,
        variableText(name, context.evaluate(source, `env.${name}`, item)),
      ]),
    ),
    ...Object.fromEntries(
      sources.flatMap((source, position) =>
        source.isGathered ? [] : [[sourceVariable(position), selectedDirectory(source, item, context)]],
      ),
    ),
  });
  return {
    variables:
      step.forEach === undefined ? [variablesOf()] : perItem(itemsOf(step.forEach, context), variablesOf),
    artifacts: sources.map(({ input: { path }, isGathered }) => ({ path, isGathered })),
    lines: sources.flatMap(({ isGathered, directories }, position) =>
      isGathered ? directories.map((directory, index) => `${position}/${index} ${directory}\n`) : [],
    ),
  };
}

function itemsOf(expression: string, context: StartContext): unknown[] {
  const items = context.evaluate(expression, 'forEach');
  if (!Array.isArray(items))
    throw new StepError('InvalidExpression', `forEach must yield a list, but yields ${excerptOf(items)}`);
  if (items.length > maxItems)
    throw new StepError(
      'InvalidExpression',
      `forEach yields ${items.length} items; the limit is ${maxItems}`,
    );
  return items;
}

function perItem(items: readonly unknown[], variablesOf: (item: Item) => Variables): Variables[] {
  let totalBytes = 0;
  return items.map((item, index) => {
    try {
      const variables = variablesOf({ item: toCel(item), index });
      const bytes = Buffer.byteLength(JSON.stringify(variables));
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
  /** The artifact's directory in the store, for each item of the step that produced it. */
  directories: string[];
  isGathered: boolean;
}

async function sourceOf(input: ArtifactInput, context: StartContext): Promise<Source> {
  const { step, status } = context.stepNamed(input.step) ?? {};
  if (status?.phase !== 'Complete')
    throw new StepError(
      'ArtifactUnavailable',
      `artifact "${input.name}" does not exist, because step "${input.step}" did not complete`,
    );
  const results = await loadResults(status.results ?? [], context);
  const isFanOut = step?.forEach !== undefined;
  return {
    input,
    directories: results.map(({ artifacts }) => `${artifacts}/${input.name}`),
    isGathered: isFanOut && input.index === undefined,
  };
}

function selectedDirectory(
  { input, directories }: Source,
  item: Item | undefined,
  context: StartContext,
): string {
  const index =
    input.index === undefined ? 0 : context.evaluate(input.index, `index of artifact "${input.name}"`, item);
  const directory = typeof index === 'number' ? directories[index] : undefined;
  if (directory !== undefined) return directory;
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

/** Groups the lines into files, so that a volume with the lists of a large fan-out has few of them. */
export function listFiles(lines: readonly string[]): Entries {
  const linesPerFile = 500;
  return Array.from({ length: Math.ceil(lines.length / linesPerFile) }, (_, file) => [
    String(file),
    lines.slice(file * linesPerFile, (file + 1) * linesPerFile).join(''),
  ]);
}
