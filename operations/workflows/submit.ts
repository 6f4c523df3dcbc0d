/** Starts a run of a WorkflowTemplate, with arguments that are given as text. */
import { Workflow, type WorkflowTemplate } from '../../api/kinds/resources.ts';
import { unknownName, type ValueType, valueProblem } from '../../api/kinds/workflows/values.ts';
import type { Client } from '../../client/client.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { hasFraction, lostNumberIn } from '../../lib/json.ts';
import { UsageError } from '../../lib/usage-error.ts';

type Arguments = NonNullable<Workflow['spec']['arguments']>;

/** Creates a workflow whose name starts with the template's. `assignments` have the form `NAME=VALUE`. */
export function submitWorkflow(
  client: Client,
  template: WorkflowTemplate,
  assignments: readonly string[],
): Promise<Workflow> {
  const { name, namespace } = template.metadata;
  const values = parseArguments(template, assignments);
  const spec = { template: name, ...(assignments.length === 0 ? {} : { arguments: values }) };
  const metadata = { namespace, generateName: `${name.slice(0, 50).replaceAll('.', '-')}-` };
  return client.create(Workflow, { metadata, spec }, { fieldManager: 'gantry' });
}

/** Parses each value by its parameter's type. Throws UsageError for a wrong, unknown or missing argument. */
function parseArguments({ metadata, spec }: WorkflowTemplate, assignments: readonly string[]): Arguments {
  const { parameters = [] } = spec;
  const names = parameters.map(({ name }) => name);
  const values = new Map<string, unknown>();
  for (const assignment of assignments) {
    const [, name, text = ''] = /^([^=]+)=(.*)$/s.exec(assignment) ?? [];
    if (name === undefined)
      throw new UsageError(`expected NAME=VALUE, but got ${JSON.stringify(assignment)}`);
    const parameter = parameters.find((each) => each.name === name);
    if (!parameter) throw new UsageError(unknownName('parameter', name, names));
    if (values.has(name)) throw new UsageError(`parameter ${name} is given more than once`);
    values.set(name, parseValue(text, parameter));
  }
  const missing = parameters.filter(({ name, default: value }) => value === undefined && !values.has(name));
  if (missing.length > 0)
    throw new UsageError(
      `template ${metadata.name} needs more arguments; add ${missing.map(parameterFlag).join(' ')}`,
    );
  return Object.fromEntries(values) as Arguments;
}

/** Returns the flag that sets a parameter, with a placeholder for the value: `-p day=STRING`. */
export function parameterFlag({ name, type }: { name: string; type: ValueType }): string {
  return `-p ${name}=${type.toUpperCase()}`;
}

const expected: Record<Exclude<ValueType, 'string'>, string> = {
  integer: 'an integer, such as 3',
  number: 'a number, such as 0.5',
  boolean: 'true or false',
  list: 'a JSON list, such as ["a", "b"]',
  object: 'a JSON object, such as {"key": "value"}',
};

function parseValue(text: string, { name, type }: { name: string; type: ValueType }): unknown {
  if (type === 'string') return text;
  const value = tryOrUndefined<unknown>(() => JSON.parse(text));
  const lost = value === undefined ? undefined : lostNumberIn(text);
  if (lost !== undefined)
    throw new UsageError(
      `parameter ${name}: the number ${lost} is out of range; pass it as a string to keep every digit`,
    );
  if (valueProblem(type, value) === undefined && !(type === 'integer' && hasFraction(text))) return value;
  throw new UsageError(`parameter ${name}: expected ${expected[type]}, but got ${JSON.stringify(text)}`);
}
