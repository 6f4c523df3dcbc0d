/**
 * Compiles the regular expressions in Ingress paths to small programs, which the proxy runs in time linear in
 * the length of the path (design 0062). As in ingress-nginx, an expression has RE2 syntax, ignores case, and
 * matches from the start of the decoded path. Pure functions.
 */

import { RE2JS } from '@bufbuild/re2';
import { messageOf } from '../../../../lib/errors.ts';
import { getOrCreate } from '../../../../lib/maps.ts';
import { Memo } from '../../../../lib/memo.ts';
import type { Ingress } from '../ingress.ts';
import { quoted } from './annotation-reader.ts';

/**
 * The index of the first instruction, followed by the instructions. Each is `OPERATION.NEXT.ARGUMENT`:
 * - `r`: consume a byte that is in one of the argument's ranges, such as `30396166` for `[0-9a-f]`.
 * - `a`: continue at NEXT and, if that fails, at the argument.
 * - `c`: save the position in the capture slot that the argument names.
 * - `e`: require the conditions in the argument, a bit mask in which RE2 encodes `^`, `$`, `\b` and `\B`.
 * - `m` and `f`: match and fail.
 */
export type PathProgram = readonly string[];

export type PathPattern = { program: PathProgram } | { problem: string };

const maxPatternLength = 500;
/** A program must fit in one HAProxy map entry. */
const maxProgramLength = 8_000;
/** The limit on the instructions of all paths of an Ingress together. It bounds the time to compile them. */
const maxInstructions = 20_000;

const known = new WeakMap<Ingress, ReadonlyMap<string, PathPattern>>();

/** Compiles every path of the Ingress. The result is keyed by the path as written, and is memoized. */
export function pathPatternsOf(ingress: Ingress): ReadonlyMap<string, PathPattern> {
  return getOrCreate(known, ingress, () => compileAll(pathsOf(ingress).map(({ path }) => path)));
}

export function pathsOf({ spec }: Ingress): { host: string; path: string; pathType: string }[] {
  return (spec?.rules ?? []).flatMap(({ host = '', http }) =>
    (http?.paths ?? []).map(({ path, pathType }) => ({ host, path: path || '/', pathType })),
  );
}

/** Returns whether a path was evidently written as a regular expression or glob. */
export const looksLikePattern = (path: string): boolean => /[*?[|^\\]|\.\+|\(\.|\$$/.test(path);

function compileAll(paths: readonly string[]): Map<string, PathPattern> {
  const budget = { instructions: maxInstructions };
  return new Map(
    [...new Set(paths)].map((path): [string, PathPattern] => {
      try {
        return [path, { program: compile(path, budget) }];
      } catch (error) {
        const reason = messageOf(error)
          .slice(0, 200)
          .replace(/[^ -~]/g, '?');
        return [path, { problem: `path ${quoted(path)} cannot be used as a regular expression: ${reason}` }];
      }
    }),
  );
}

function compile(path: string, budget: { instructions: number }): PathProgram {
  if (budget.instructions <= 0) throw new Error('the Ingress has too many; split it into several Ingresses');
  if (path.length > maxPatternLength) throw new Error(`it is longer than ${maxPatternLength} characters`);
  // Reject codes above \xFF: no byte can match them, and case-folding a large range takes milliseconds.
  if (/\\x\{0*[1-9a-f][0-9a-f]{2}/i.test(path)) throw new Error('it has a character code above \\xFF');
  // The proxy matches the bytes of the decoded path.
  const expression = Buffer.from(path)
    .toString('latin1')
    .replace(/\\?%([0-9a-f]{2})/gi, '\\x$1');
  const flags = RE2JS.CASE_INSENSITIVE | RE2JS.DOTALL | RE2JS.DISABLE_UNICODE_GROUPS;
  const { start, inst } = RE2JS.compile(expression, flags).re2().prog;
  budget.instructions -= inst.length;
  const program =
    inst.length < maxProgramLength / 8 ? [String(start), ...inst.map(instructionText)] : undefined;
  if (!program || program.join().length > maxProgramLength)
    throw new Error('it is too complex; use smaller repeat counts');
  return program;
}

type Instruction = ReturnType<RE2JS['re2']>['prog']['inst'][number];

/** The operations for RE2's opcodes 1 to 7. A no-op is an `e` without conditions. Higher opcodes consume input. */
const operations = ' aacefme';

function instructionText(instruction: Instruction): string {
  const { op, out, arg } = instruction;
  return op < operations.length ? `${operations[op]}.${out}.${arg}` : `r.${out}.${byteRanges(instruction)}`;
}

/** Caches the byte ranges of instructions, because a repeat count emits the same instruction up to 1,000 times. */
const knownRanges = new Memo<string, string>(1000);

function byteRanges(instruction: Instruction): string {
  const { op, arg, runes } = instruction;
  return knownRanges.get(`${op} ${arg} ${runes.join()}`, () => matchedBytes(instruction));
}

function matchedBytes(instruction: Instruction): string {
  const bounds: number[] = [];
  for (let byte = 0; byte < 256; byte++) {
    if (!instruction.matchRune(byte)) continue;
    if (bounds.at(-1) === byte - 1) bounds[bounds.length - 1] = byte;
    else bounds.push(byte, byte);
  }
  return Buffer.from(bounds).toString('hex');
}
