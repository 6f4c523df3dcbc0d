/**
 * `gantry __complete WORDS…`: prints the completions of the last word, one per line. The scripts from `gantry
 * completion` call it on each Tab press. Commands and flags come from the command table, and resource types
 * and names from the cluster. If the cluster is unavailable, no types or names are printed and the shell
 * completes file names.
 */
import { listPages } from '../client/list-pages.ts';
import type { CommandContext, CommandRow } from './command.ts';
import type { CommandFlag } from './command-flags.ts';
import { type CliEnvironment, commandContext } from './context.ts';
import type { Session } from './session.ts';

/** The maximum number of names to offer. A longer list is not useful and is slow to fetch. */
const maximumNames = 500;

interface Language {
  rows: readonly CommandRow[];
  globalFlags: readonly CommandFlag[];
}

/** The parsed command line before the cursor. */
export interface Line {
  row?: CommandRow | undefined;
  /** The positional arguments that the user has typed so far. */
  operands: string[];
  /** The flag whose value is being completed, if any. */
  flag?: CommandFlag | undefined;
  /**
   * The values of the global flags on the command line that is being completed, such as `--namespace`,
   * `--context` and `--kubeconfig`.
   */
  globals: Record<string, string>;
  current: string;
}

export async function completeWords(
  language: Language,
  words: readonly string[],
  world: CliEnvironment,
): Promise<number> {
  const line = parseLine(language, words);
  const context = commandContext(world, line.globals);
  const found = await candidates(language, line, context).catch(() => []);
  const fitting = [...new Set(found)].filter((word) => word.startsWith(line.current));
  world.io.out(fitting.map((word) => `${word}\n`).join(''));
  return 0;
}

function parseLine({ rows, globalFlags }: Language, words: readonly string[]): Line {
  const line: Line = { operands: [], globals: {}, current: words.at(-1) ?? '' };
  for (const word of words.slice(0, -1)) {
    if (line.flag) {
      const [name = ''] = longNames(line.flag);
      if (globalFlags.includes(line.flag)) line.globals[name.slice(2)] = word;
      line.flag = undefined;
    } else if (word.startsWith('-')) {
      const flag = [...(line.row?.flags ?? []), ...globalFlags].find(({ flags }) =>
        flags.split(/[ ,]+/).includes(word),
      );
      if (flag?.flags.includes('<')) line.flag = flag;
    } else {
      line.operands.push(word);
      const row = line.row ? undefined : rows.find(({ name }) => name === line.operands.join(' '));
      if (row) Object.assign(line, { row, operands: [] });
    }
  }
  return line;
}

async function candidates(
  { rows, globalFlags }: Language,
  line: Line,
  context: CommandContext,
): Promise<string[]> {
  const { row, operands, flag, current } = line;
  if (flag) return flag.choices ? [...flag.choices] : valuesOf(flag, context);
  if (current.startsWith('-')) return [...(row?.flags ?? []), ...globalFlags].flatMap(longNames);
  if (!row || row.name === 'help') {
    const group = operands.map((word) => `${word} `).join('');
    return rows
      .filter(({ name }) => name.startsWith(group))
      .map(({ name }) => name.slice(group.length).split(' ')[0] ?? '');
  }
  const wanted = row.arguments ?? '';
  if (wanted === '<shell>') return ['bash', 'zsh', 'fish'];
  const session = await context.session();
  if (wanted.includes('type')) return typesOrNames(line, session);
  if (wanted.includes('node') || row.name === 'top nodes') return namesOf('nodes', session);
  return wanted.includes('task') || row.name === 'top tasks' ? tasks(current, session) : [];
}

function longNames({ flags }: CommandFlag): string[] {
  return flags.match(/--[\w-]+/g) ?? [];
}

async function valuesOf({ flags }: CommandFlag, context: CommandContext): Promise<string[]> {
  if (flags.includes('--namespace')) return namesOf('namespaces', await context.session());
  if (flags.includes('--node ')) return namesOf('nodes', await context.session());
  if (!flags.includes('--context')) return [];
  const { readKubeconfig } = await import('../client/access/kubeconfig.ts');
  return (await readKubeconfig(context.kubeconfigFiles)).contexts.map(({ name }) => name);
}

/** Completes a resource type or an object name: `get jo…`, `get jobs we…` or `get job/we…`. */
async function typesOrNames({ operands, current }: Line, session: Session): Promise<string[]> {
  const [type] = operands;
  if (current.includes('/')) return prefixedNames(current, session);
  if (type !== undefined && !type.includes('/')) return namesOf(type, session);
  return (await session.discovery.all()).map(({ plural }) => plural);
}

/** Completes a task name or a TYPE/NAME reference such as `job/we…`. */
async function tasks(current: string, session: Session): Promise<string[]> {
  return current.includes('/') ? prefixedNames(current, session) : namesOf('tasks', session);
}

async function prefixedNames(current: string, session: Session): Promise<string[]> {
  const type = current.slice(0, current.indexOf('/'));
  return (await namesOf(type, session)).map((name) => `${type}/${name}`);
}

async function namesOf(type: string, { client, discovery, namespace }: Session): Promise<string[]> {
  const resource = await discovery.one(type);
  const where = resource.namespaced ? { namespace } : {};
  const found: string[] = [];
  for await (const { items } of listPages(client, resource, {
    ...where,
    limit: maximumNames,
    resourceVersion: '0',
  })) {
    found.push(...items.map(({ metadata }) => metadata.name));
    if (found.length >= maximumNames) break;
  }
  return found;
}
