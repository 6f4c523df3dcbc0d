/**
 * Updates the figures of limits.md, whose other text is written by hand. A comment after a figure names its source:
 *
 *     3 MiB<!--api/server/http/decode-body.ts#maxBodyBytes-->    a constant, or `constant.property`
 *     2 s<!--controllers/…/configuration.ts#~timeout.connect-->  the first number after these words
 *     50<!--Task#spec.containers-->                              the `maxItems` or `maximum` of a field
 *     16 MiB<!--apiserver#audit-log-maxsize,MiB-->               the default of a flag, here with its unit
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { names } from '../../api/kinds/names.ts';
import { builtinKinds } from '../../api/kinds/registry.ts';
import { apiServerCommand } from '../../api/server/flags.ts';
import { addLimitFlags } from '../../api/server/limit-flags.ts';
import { controllersCommand } from '../../controllers/flags.ts';
import { agentCommand } from '../../nodeagent/flags.ts';
import { root, textOf } from '../../test/structure/source-tree.ts';

interface Field {
  items?: Field;
  properties?: Record<string, Field>;
  maxItems?: number;
  maximum?: number;
}

type Units = Readonly<Record<string, number>>;

/** The units that the page shows, from the largest. */
const sizes: Units = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, byte: 1 };
const times: Units = { year: 365 * 86_400, day: 86_400, hour: 3600, minute: 60, s: 1 };
const flagSuffixes: Units = { '': 1, Mi: 2 ** 20, Gi: 2 ** 30, m: 60, h: 3600, d: 86_400 };

const markedFigure = /(?:`[^`\s]+`|\d[\d,.]*(?: (\w+?)s?|%)?)?<!--(\S+?)#([\w.~+-]+?)(?:,(\w+))?-->/g;

const commands = { apiserver: apiServerCommand(), controllers: controllersCommand(), agent: agentCommand() };
addLimitFlags(commands.apiserver);

/** Returns `text` with the current figures. Throws an error that lists the comments without a source. */
export function withCurrentLimits(text: string): string {
  const broken: string[] = [];
  const updated = text.replace(markedFigure, (figure, ...groups: (string | undefined)[]) => {
    const [shownUnit, source = '', name = '', sourceUnit] = groups;
    const comment = figure.slice(figure.indexOf('<'));
    const literal = figure.startsWith('`') && /^'(.+)'$/.exec(expressionOf(source, name))?.[1];
    if (literal) return `\`${literal}\`${comment}`;
    const units = [sizes, times].find((each) => shownUnit && shownUnit in each);
    const value =
      (limitOf(source, name) * (sourceUnit ? Number(units?.[sourceUnit]) : 1)) /
      (name.endsWith('Ms') ? 1000 : 1);
    if (Number.isNaN(value) || figure === comment || (shownUnit && !units)) broken.push(figure);
    if (figure.includes('%<')) return `${Math.round(100 * value)}%${comment}`;
    // A port number has no separator.
    return (/^\d{4}/.test(figure) ? value : formatted(value, units)) + comment;
  });
  if (broken.length > 0)
    throw new Error(
      `docs/reference/limits.md has figures with an unknown source or unit; correct them: ${broken.join(' ')}`,
    );
  return updated;
}

/** Returns NaN if the source has no such number. */
function limitOf(source: string, name: string): number {
  if (name.startsWith('~')) return numberAfter(source, name.slice(1).split('.'));
  if (source.endsWith('.ts')) return constantOf(source, name);
  const command = Object.entries(commands).find(([program]) => program === source)?.[1];
  if (!command) return fieldLimitOf(source, name);
  const flag = command.options.find(({ long }) => long === `--${name}`);
  const [, digits, suffix = ''] =
    /^(\d+)(\w*)$/.exec(flag?.defaultValueDescription ?? flag?.defaultValue) ?? [];
  return Number(digits) * Number(flagSuffixes[suffix]);
}

const moduleText = (file: string): string => (existsSync(join(root, file)) ? textOf(file) : '');

/** Reads the module's text, so that it need not export its limits. */
function expressionOf(file: string, name: string): string {
  const [constant, property] = name.split('.');
  const value = new RegExp(`^(?:export )?const ${constant}(?::[^=]+)? = ([^;]+);`, 'm').exec(
    moduleText(file),
  )?.[1];
  return (property ? new RegExp(`\\b${property}: ([^,}]+)`).exec(value ?? '')?.[1] : value) ?? '';
}

/** Evaluates arithmetic on the constants that a module defines or imports. */
function constantOf(file: string, expression: string): number {
  const arithmetic = expression.replace(/\b[a-z][\w.]*/gi, (name) => {
    const from = new RegExp(`^import {[^}]*\\b${name}\\b[^}]*} from '(.+)'`, 'm').exec(moduleText(file))?.[1];
    return String(
      from ? constantOf(join(dirname(file), from), name) : constantOf(file, expressionOf(file, name)),
    );
  });
  return /^[\d\s_.*/+<()'-]+$/.test(arithmetic) ? Number(runInNewContext(arithmetic)) : Number.NaN;
}

/** For a limit without a constant. The number must be on the line of the last word, and comments do not count. */
function numberAfter(file: string, words: string[]): number {
  let rest = moduleText(file).replace(/^\s*(\/\/|\/?\*).*$/gm, '');
  for (const word of words) rest = rest.includes(word) ? rest.slice(rest.indexOf(word) + word.length) : '';
  const [, product = '', suffix = ''] = /^.*?\b(\d[\d_]*(?: \*+ \d+)*)(Mi|Gi|[mhd]\b)?/.exec(rest) ?? [];
  return constantOf(file, product) * Number(flagSuffixes[suffix]);
}

function fieldLimitOf(kind: string, path: string): number {
  const named = builtinKinds.filter((one) => one.kind === kind);
  let schema = (named.find(({ group }) => group === names.Task.group) ?? named[0])?.schema as
    | Field
    | undefined;
  for (const step of path.split('.')) schema = (schema?.items ?? schema)?.properties?.[step];
  return Number(schema?.maxItems ?? schema?.maximum);
}

/** Uses the largest unit that gives a whole number or a half. */
function formatted(value: number, units: Units = {}): string {
  const all = Object.entries(units);
  const [unit, size] = all.find(([, each]) => value >= each && (2 * value) % each === 0) ??
    all.at(-1) ?? ['', 1];
  const plural = value !== size && /^[a-z]{3}/.test(unit) ? 's' : '';
  return `${(value / size).toLocaleString('en-US')} ${unit}${plural}`.trim();
}
