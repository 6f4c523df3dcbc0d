/**
 * Updates the figures of limits.md, whose other text is written by hand. A comment after a figure names its source:
 *
 *     3 MiB<!--api/server/http/decode-body.ts#maxBodyBytes-->    a constant, or `constant.property`
 *     50<!--Task#spec.containers-->                              the `maxItems` or `maximum` of a field
 *     16 MiB<!--apiserver#audit-log-maxsize,MiB-->               the default of a flag, here with its unit
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { apiVersionOf, names } from '../../api/kinds/names.ts';
import { builtinKinds } from '../../api/kinds/registry.ts';
import { openApiV3Document } from '../../api/server/discovery/openapi.ts';
import { apiServerCommand } from '../../api/server/flags.ts';
import { addLimitFlags } from '../../api/server/limit-flags.ts';
import { controllersCommand } from '../../controllers/flags.ts';
import { agentCommand } from '../../nodeagent/flags.ts';
import { type OpenApiSchema, SchemaReader } from '../../operations/objects/openapi-schema.ts';
import { root, textOf } from '../../test/structure/source-tree.ts';

type Units = Readonly<Record<string, number>>;

/** The units that the page shows, from the largest. */
const sizes: Units = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, byte: 1 };
const times: Units = { year: 365 * 86_400, day: 86_400, hour: 3600, minute: 60, s: 1 };
const flagSuffixes: Units = { '': 1, Mi: 2 ** 20, Gi: 2 ** 30, h: 3600, d: 86_400 };

const markedFigure = /(?:\d[\d,.]*(?: (\w+?)s?)?)?<!--(\S+?)#([\w.-]+?)(?:,(\w+))?-->/g;

const commands = { apiserver: apiServerCommand(), controllers: controllersCommand(), agent: agentCommand() };
addLimitFlags(commands.apiserver);

const ownKinds = builtinKinds.filter(({ group }) => group === names.Task.group);
const schemas = new SchemaReader(openApiV3Document(ownKinds, `apis/${apiVersionOf(names.Task)}`) ?? {});

/** Returns `text` with the current figures. Throws an error that lists the comments without a source. */
export function withCurrentLimits(text: string): string {
  const broken: string[] = [];
  const updated = text.replace(markedFigure, (figure, ...groups: (string | undefined)[]) => {
    const [shownUnit, source = '', name = '', sourceUnit] = groups;
    const comment = figure.slice(figure.indexOf('<'));
    const units = [sizes, times].find((each) => shownUnit && shownUnit in each);
    const value =
      (limitOf(source, name) * (sourceUnit ? Number(units?.[sourceUnit]) : 1)) /
      (name.endsWith('Ms') ? 1000 : 1);
    if (Number.isNaN(value) || figure === comment || (shownUnit && !units)) broken.push(figure);
    return formatted(value, units) + comment;
  });
  if (broken.length > 0)
    throw new Error(
      `docs/reference/limits.md has figures with an unknown source or unit; correct them: ${broken.join(' ')}`,
    );
  return updated;
}

/** Returns NaN if the source has no such number. */
function limitOf(source: string, name: string): number {
  if (source.endsWith('.ts'))
    return existsSync(join(root, source)) ? constantOf(textOf(source), name) : Number.NaN;
  const command = Object.entries(commands).find(([program]) => program === source)?.[1];
  if (!command) return fieldLimitOf(source, name);
  const flag = command.options.find(({ long }) => long === `--${name}`);
  const [, digits, suffix = ''] =
    /^(\d+)(\w*)$/.exec(flag?.defaultValueDescription ?? flag?.defaultValue) ?? [];
  return Number(digits) * Number(flagSuffixes[suffix]);
}

/** Reads the module's text, so that it need not export its limits. The value must be arithmetic on its constants. */
function constantOf(module: string, name: string): number {
  const [constant, property] = name.split('.');
  const value = new RegExp(`^(?:export )?const ${constant}(?::[^=]+)? = ([^;]+);`, 'm').exec(module)?.[1];
  const expression = property ? new RegExp(`\\b${property}: ([^,}]+)`).exec(value ?? '')?.[1] : value;
  const arithmetic = expression?.replace(/\b[a-z]\w*/gi, (other) => String(constantOf(module, other))) ?? '';
  return /^[\d\s_.*/+<()-]+$/.test(arithmetic) ? runInNewContext(arithmetic) : Number.NaN;
}

function fieldLimitOf(kind: string, path: string): number {
  let schema: (OpenApiSchema & { maxItems?: number; maximum?: number }) | undefined = schemas.kindSchema({
    ...names.Task,
    kind,
  });
  for (const step of path.split('.'))
    schema = schemas.fields(schema ?? {}).find(({ name }) => name === step)?.schema;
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
