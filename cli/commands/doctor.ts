/**
 * `gantry doctor`: prints the findings for this machine and the cluster, and fails if any is a failure. It can also
 * test the cluster with tasks, and write a support bundle.
 */
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { systemNamespace } from '../../api/kinds/names.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { type Diagnosis, type DoctorFlags, diagnose, machineSources } from '../../cluster/doctor/commands.ts';
import type { Finding } from '../../cluster/doctor/finding.ts';
import { counted } from '../../lib/plural.ts';
import { withProgress } from '../../lib/terminal/progress.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { createBundle, type MissingItem } from '../../operations/doctor/bundle.ts';
import { runClusterTest } from '../../operations/doctor/cluster-test.ts';
import type { TestFinding } from '../../operations/doctor/test-results.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { jsonText, wantsJson } from '../output/report.ts';
import type { GlobalOptions } from '../session.ts';
import { clientVersion } from '../version.ts';

interface Options extends DoctorFlags, GlobalOptions {
  output?: string;
  test?: boolean;
  bundle?: string | true;
}

interface Findings extends Diagnosis {
  test?: TestFinding[];
}

interface WrittenBundle {
  file: string;
  files: string[];
  missing: MissingItem[];
}

/** How long the command may take after Ctrl-C to delete the test's objects. */
const cleanupMs = 10_000;

export const doctor: CommandFunction<Options> = async (context, _args, options) => {
  const isJson = wantsJson(options.output);
  checkOptions(options);
  // The test is often run from a computer that is not meant to join a cluster, so it needs no host checks.
  const flags: Options = options.test && !options.bundle ? { ...options, only: 'cluster' } : options;
  const findings: Findings = await check(context, flags);
  if (flags.test) findings.test = await runTest(context, flags, findings);
  if (context.signal.aborted) return exitCodes.interrupted;
  const all = [...(findings.host ?? []), ...(findings.cluster ?? []), ...(findings.test ?? [])];
  const [failures = 0, warnings = 0] = ['failure', 'warning'].map(
    (wanted) => all.filter(({ status }) => status === wanted).length,
  );
  const report = { failures, warnings, ...findings };
  if (!isJson)
    context.io.out(
      `${tables(findings, flags)}${counted(failures, 'failure')}, ${counted(warnings, 'warning')}\n`,
    );
  const bundle = flags.bundle ? await writeBundle(context, flags, report) : undefined;
  if (isJson) context.io.out(jsonText({ ...report, bundle }));
  else if (bundle) context.io.out(bundleText(bundle));
  return failures > 0 ? exitCodes.failed : exitCodes.ok;
};

function checkOptions({ test, only, role, bundle }: Options): void {
  if (test && (only === 'host' || role !== undefined))
    throw new UsageError('--test needs a cluster, so omit --only host and --role');
  if (bundle === '') throw new UsageError('--bundle: the file name is empty');
  if (typeof bundle === 'string' && existsSync(bundle))
    throw new UsageError(`--bundle: ${JSON.stringify(bundle)} exists already; choose another file name`);
}

function check(context: CommandContext, { name, ...flags }: Options): Promise<Diagnosis> {
  return diagnose(flags, {
    clock: context.clock,
    userPath: context.env['PATH'] ?? '',
    clientVersion,
    connect: () => context.session(),
    isClusterNamed: (flags.context ?? name ?? flags.test) !== undefined,
    // A bundle is most needed when something is broken, and that includes the kubeconfig.
    reportsErrors: flags.bundle !== undefined,
  });
}

async function runTest(context: CommandContext, flags: Options, { cluster = [] }: Diagnosis) {
  if (cluster.some(({ check }) => check === 'access')) {
    const message = 'not tested: the cluster cannot be read';
    return [{ check: 'setup', status: 'failure', message, advice: "fix the failure of 'access'" } as const];
  }
  const { client, openStream } = await context.session();
  const { clock, signal } = context;
  context.setExitTimeout(cleanupMs);
  let step = '';
  const onProgress = (text: string): void => {
    step = text;
  };
  return withProgress(
    context,
    () => step,
    () =>
      runClusterTest({ client, openStream, clock, signal, onProgress }, flags.namespace ?? systemNamespace),
  );
}

async function writeBundle(context: CommandContext, flags: Options, report: object): Promise<WrittenBundle> {
  const { clock, signal } = context;
  const time = timestamp(clock.now());
  const name = `gantry-bundle-${time.replace(/[-:]/g, '')}`;
  const { platform, arch, version: node } = process;
  const { archive, files, missing } = await createBundle({
    name,
    sources: {
      'client.json': async () => ({ time, version: clientVersion, node, platform, arch }),
      'findings.json': async () => report,
      ...(await machineSources(flags, flags, context)),
    },
    connect: flags.only === 'host' ? undefined : () => context.session(),
    clock,
    signal,
  });
  const file = typeof flags.bundle === 'string' ? flags.bundle : `${name}.tar.gz`;
  await writeFile(file, archive, { flag: 'wx', mode: 0o600 });
  return { file, files, missing };
}

function bundleText({ file, files, missing }: WrittenBundle): string {
  return [
    `\nWrote ${counted(files.length, 'file')} to ${file}. It has names and addresses; read it before you share it.\n`,
    ...missing.map(({ item, reason }) => `  missing: ${item}: ${reason}\n`),
  ].join('');
}

function tables({ host, cluster, test }: Findings, { only }: DoctorFlags): string {
  const skipped = only ? '' : 'No cluster was checked, because the kubeconfig has no current context.\n';
  return [
    host && table('HOST', host),
    cluster ? table('CLUSTER', cluster) : skipped,
    test && table('TEST', test),
  ]
    .filter(Boolean)
    .join('');
}

function table(title: string, findings: readonly (Finding | TestFinding)[]): string {
  const rows = findings.flatMap(({ check, status, message, advice }) => [
    [check, status === 'failure' ? 'FAILURE' : status, message],
    ...(advice === undefined ? [] : [['', '', `fix: ${advice}`]]),
  ]);
  return `${formatTable([[title, 'STATUS', ''], ...rows])}\n`;
}
