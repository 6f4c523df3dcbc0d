/**
 * Checks the outputs of a task and converts them between text and values. Real and simulated nodes share these
 * rules. Pure functions.
 */
import { messageOf } from '../../../lib/errors.ts';
import { hasFraction, isJsonObject, lostNumberIn } from '../../../lib/json.ts';
import type { Output } from './task-outputs.ts';
import type { TaskSpec } from './task-schema.ts';

/** The reason of a task that failed because of an output. Its job does not retry it. */
export const invalidOutputReason = 'InvalidOutput';

/** The limit for all outputs of one task, which leaves room for the rest of the Task object. */
export const maxTaskOutputBytes = 512 * 1024;

const maxDepth = 32;

/** The text of each output by its name, or the reason why the task fails. */
export type TaskOutputs = { texts: Record<string, string> } | { problem: string };

/** The content of an output's file, or what is wrong with the file, such as "is a symbolic link". */
export type OutputFile = { content: string } | { problem: string };

/** Validates a task's output files and returns their text. `files` is in the order of the task's `outputs`. */
export function checkOutputs(
  { outputs = [], maxOutputBytes = maxTaskOutputBytes }: Pick<TaskSpec, 'outputs' | 'maxOutputBytes'>,
  files: readonly OutputFile[],
): TaskOutputs {
  const texts: Record<string, string> = {};
  for (const [index, { name, type }] of outputs.entries()) {
    const file = files[index]!;
    const checked = 'problem' in file ? file : normalize(file.content, type);
    if ('problem' in checked) return { problem: `output "${name}" ${checked.problem}` };
    texts[name] = checked.content;
    if (Buffer.byteLength(JSON.stringify(texts)) > maxOutputBytes)
      return { problem: `output "${name}" ${tooLarge(maxOutputBytes)}` };
  }
  return { texts };
}

export function tooLarge(maxBytes: number): string {
  return `is too large: the outputs of this task may have ${maxBytes} bytes in all; pass large data as files`;
}

/** Returns the value of an output from the text that `checkOutputs` returned. */
export function outputValue(text: string, type: Output['type']): unknown {
  return type === 'string' ? text : JSON.parse(text);
}

const types: Record<Exclude<Output['type'], 'string'>, [words: string, test: (value: unknown) => boolean]> = {
  integer: ['an integer between -(2^53 - 1) and 2^53 - 1', Number.isSafeInteger],
  number: ['a number', (value) => typeof value === 'number'],
  boolean: ['true or false', (value) => typeof value === 'boolean'],
  list: ['a JSON list', Array.isArray],
  object: ['a JSON object', isJsonObject],
};

function normalize(written: string, type: Output['type']): OutputFile {
  const content = withoutFinalNewlines(written.replace(/^\uFEFF/, '').replaceAll('\r\n', '\n'));
  if (type === 'string')
    return content.includes('\0') ? { problem: 'contains a NUL byte, but must be text' } : { content };
  const [words, isOfType] = types[type];
  if (content.trim() === '') return { problem: `is empty, but must be ${words}` };
  const excerpt = JSON.stringify(content.length > 60 ? `${content.slice(0, 60)}...` : content);
  let value: unknown;
  try {
    value = JSON.parse(content);
  } catch (error) {
    const position = /at position \d+/.exec(messageOf(error))?.[0];
    return {
      problem: `must be ${words}, but is not valid JSON${position ? ` ${position}` : ''}: ${excerpt}`,
    };
  }
  if (!isOfType(value) || (type === 'integer' && hasFraction(content)))
    return { problem: `must be ${words}, but is ${excerpt}` };
  const lost = lostNumberIn(content)?.slice(0, 60);
  if (lost !== undefined)
    return {
      problem: `contains a number that is out of range, ${lost}; write it as a string to keep every digit`,
    };
  const problem = valueProblem(value, 0);
  return problem === undefined ? { content: JSON.stringify(value) } : { problem };
}

/** Uses a loop, because a regular expression such as /\n+$/ takes quadratic time on many blank lines. */
function withoutFinalNewlines(text: string): string {
  let end = text.length;
  while (text[end - 1] === '\n') end--;
  return text.slice(0, end);
}

function valueProblem(value: unknown, depth: number): string | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if (depth === maxDepth) return `is nested more than ${maxDepth} levels deep`;
  for (const member of Object.values(value)) {
    const problem = valueProblem(member, depth + 1);
    if (problem !== undefined) return problem;
  }
  return undefined;
}
