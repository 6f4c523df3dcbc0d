/**
 * Builds the commander program from the command table, parses the arguments and runs the selected command.
 */
import { Command, CommanderError, Option } from 'commander';
import { isWindows } from '../lib/platform.ts';
import { UsageError } from '../lib/usage-error.ts';
import type { CommandRow } from './command.ts';
import type { CommandFlag } from './command-flags.ts';
import { type CliEnvironment, commandContext } from './context.ts';
import { everydayHelp } from './help.ts';
import { kubectlHint } from './kubectl-hint.ts';
import { exitCodes, reportFailure } from './output/failure.ts';
import type { GlobalOptions } from './session.ts';
import { clientVersion } from './version.ts';
import { withPlainWaitFlags } from './wait-flags.ts';

/** Flags that every command takes. */
export const globalFlags: readonly CommandFlag[] = [
  { flags: '--kubeconfig <file>', description: 'kubeconfig file to use' },
  { flags: '--context <name>', description: 'kubeconfig context to use' },
  {
    flags: '--name <cluster>',
    description: "cluster to use, by the name that was set with 'gantry up --name' or 'gantry server --name'",
  },
  { flags: '-n, --namespace <name>', description: 'namespace to use for this command' },
];

export const versionFlag: CommandFlag = { flags: '--version', description: 'print the client version' };

/** The summary of each command that only groups subcommands. */
export const groups: Record<string, string> = {
  app: 'deploy applications from Git, and roll them back',
  image: 'manage the stored images, and those on the nodes',
  rollout: 'manage the rollout of jobs and workloads',
  set: 'update the images, environment or resources of containers',
  top: 'show the CPU and memory that nodes and tasks use',
  certificate: 'revoke client certificates, rotate the cluster CA, and print the ingress CA',
  token: 'manage the tokens that machines use to join the cluster',
  config: 'list and switch kubeconfig contexts',
  store: "move a cluster's data to another storage backend (embedded or etcd)",
  key: 'manage the encryption keys for Secrets',
  volume: 'snapshot, back up, restore and move the volumes of claims',
  storage: 'set up and inspect replicated storage that all nodes share',
  member: 'register the clusters to which this one sends work',
};

/** Runs `gantry <words>` and returns the exit code. Never throws. */
export async function runProgram(
  rows: readonly CommandRow[],
  words: readonly string[],
  world: CliEnvironment,
): Promise<number> {
  if (words[0] === '__complete') {
    const { completeWords } = await import('./completion.ts');
    return completeWords({ rows, globalFlags }, words.slice(1), world);
  }
  const pointer = kubectlHint(words);
  if (pointer !== undefined) {
    world.io.err(`error: ${pointer}\n`);
    return exitCodes.usage;
  }
  let code: number = exitCodes.ok;
  const program = buildProgram(rows, world, (result) => {
    code = result;
  });
  let called = 'gantry';
  program.hook('preAction', (_program, command) => {
    called = pathOf(command);
    const { takesCommand, requires } = rows.find((row) => `gantry ${row.name}` === called) ?? {};
    if (requires) checkPlatform(called, requires);
    if (takesCommand) checkCommandLine(command, words, takesCommand);
  });
  try {
    await program.parseAsync(plainFlags(words, rows), { from: 'user' });
    return code;
  } catch (error) {
    // Commander has already printed its error message. --help and --version also throw, but with exit code 0.
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    const exitCode = reportFailure(error, world.io);
    if (error instanceof UsageError) world.io.err(`${helpHint(called)}\n`);
    return exitCode;
  }
}

function buildProgram(
  rows: readonly CommandRow[],
  world: CliEnvironment,
  done: (code: number) => void,
): Command {
  const program = new Command('gantry')
    .version(clientVersion, versionFlag.flags)
    .helpOption('-h, --help', 'show this help')
    .helpCommand(false)
    .configureHelp({ subcommandTerm: (command) => command.name() })
    .showSuggestionAfterError()
    .exitOverride()
    .configureOutput({
      writeOut: world.io.out,
      writeErr: world.io.err,
      outputError: withHelpHint('gantry'),
    });
  // Hiding the other commands instead would also remove them from the suggestions for typos.
  program.helpInformation = everydayHelp;
  for (const flag of globalFlags) program.addOption(optionOf(flag));
  for (const row of rows) addCommand(program, row, world, done);
  return program;
}

function addCommand(
  program: Command,
  row: CommandRow,
  world: CliEnvironment,
  done: (code: number) => void,
): void {
  const [first = '', second] = row.name.split(' ');
  const parent = second === undefined ? program : groupOf(program, first);
  const command = parent
    .command(`${second ?? first} ${row.arguments ?? ''}`.trim(), { isDefault: row.isDefault ?? false })
    .description(row.summary)
    .helpOption('-h, --help', 'show this help')
    .configureOutput({ outputError: withHelpHint(`gantry ${row.name}`) });
  for (const alias of row.aliases ?? []) command.alias(alias);
  for (const flag of row.flags ?? []) command.addOption(optionOf(flag));
  if (row.examples) command.addHelpText('after', `\nExamples:\n${row.examples.trimEnd()}`);
  const parseOptions = command.parseOptions.bind(command);
  command.parseOptions = (words) => parseOptions(withPlainWaitFlags(words, row));
  command.action(async () => {
    const options = command.optsWithGlobals<GlobalOptions>();
    const run = await row.load();
    // The cast to `never` turns off type checking of the options. Each entry in the command table must
    // therefore declare exactly the flags that its handler expects.
    done(await run(commandContext(world, options), command.args, options as never));
  });
}

function checkPlatform(command: string, requires: NonNullable<CommandRow['requires']>): void {
  if (requires === 'Linux' ? process.platform === 'linux' : !isWindows) return;
  throw new Error(
    `'${command}' needs ${requires}; run it on such a machine${isWindows ? ', or in WSL 2' : ''} (docs/getting-started/client.md)`,
  );
}

/** Requires `--` before another program's command line. Without it, Gantry would consume flags such as `-n`. */
function checkCommandLine(
  command: Command,
  words: readonly string[],
  { argumentsBefore, example }: NonNullable<CommandRow['takesCommand']>,
): void {
  const args = command.args.slice(argumentsBefore);
  if (args[0] && words.indexOf('--') === words.length - args.length - 1) return;
  // PowerShell removes a bare -- from the arguments of a script, and npm installs gantry as one.
  const quoting = isWindows ? "\nIn PowerShell, write '--' with the quotes." : '';
  const usage = `write the command after --, as in: ${pathOf(command)} ${example}${quoting}`;
  const isLikeKubectl = args.length > 0 && command.opts()['image'] !== undefined;
  throw new UsageError(isLikeKubectl ? `${usage}\nTo start a single Pod, use 'kubectl run'.` : usage);
}

function groupOf(program: Command, name: string): Command {
  const known = program.commands.find((command) => command.name() === name);
  return known ?? program.command(name).description(groups[name] ?? '');
}

function pathOf(command: Command): string {
  return command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}

function helpHint(command: string): string {
  return `See '${command} --help'.`;
}

/**
 * Returns a function that prints an error followed by a hint to run --help. The hint is omitted if the error
 * already contains a "Did you mean" suggestion.
 */
function withHelpHint(command: string): (text: string, write: (text: string) => void) => void {
  return (text, write) => write(text.includes('Did you mean') ? text : `${text}${helpHint(command)}\n`);
}

function optionOf({ flags, description, default: value, choices, repeatable }: CommandFlag): Option {
  const option = new Option(flags, description);
  if (choices) option.choices(choices);
  if (value !== undefined) option.default(value);
  if (repeatable) option.argParser((word: string, before: string[] | undefined) => [...(before ?? []), word]);
  return option;
}

/**
 * Rewrites kubectl-style flags that the `commander` library cannot parse. For example, `--watch=true` becomes
 * `--watch`, `--wait=false` becomes `--no-wait`, and `-o=yaml` becomes `-oyaml`. An argument that only
 * restates the default is dropped: `--watch=false` disappears if the command has `--watch` but no
 * `--no-watch`.
 */
function plainFlags(words: readonly string[], rows: readonly CommandRow[]): string[] {
  const flags = rows.flatMap((row) => row.flags ?? []).map((flag) => flag.flags);
  const booleans = new Set(
    flags.filter((text) => !/[<[]/.test(text)).flatMap((text) => text.match(/--[\w-]+/g) ?? []),
  );
  const end = words.indexOf('--');
  return words.flatMap((word, at) => {
    if (end >= 0 && at > end) return [word];
    const [, name = '', value] = /^(--[\w-]+)=(true|false)$/.exec(word) ?? [];
    const negated = `--no-${name.slice(2)}`;
    if (booleans.has(name) || booleans.has(negated)) {
      if (value === 'true') return booleans.has(name) ? [name] : [];
      return booleans.has(negated) ? [negated] : [];
    }
    return [/^-\w=./.test(word) ? word.slice(0, 2) + word.slice(3) : word];
  });
}
