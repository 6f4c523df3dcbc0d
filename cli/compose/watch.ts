/** `gantry up --watch`: deploys a Compose project, keeps it up to date with its files, and prints its logs. */

import { statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { Readable } from 'node:stream';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { staticBusybox } from '../../cluster/local/cached-images.ts';
import { messageOf } from '../../lib/errors.ts';
import { stderrLogger } from '../../lib/stderr-logger.ts';
import { printableLog } from '../../lib/terminal/output.ts';
import { serviceOf } from '../../operations/compose/live-objects.ts';
import type { Conversion } from '../../operations/compose/objects/convert.ts';
import type { CommandResult } from '../../operations/compose/watch/container-files.ts';
import { taskSelectorOf, watchProject, watchRulesOf } from '../../operations/compose/watch/watch-project.ts';
import { type PackedUpload, packUpload } from '../../operations/run/pack-upload.ts';
import { openExec } from '../../operations/tasks/open-exec.ts';
import { mergedLogs } from '../../operations/watch/merged-logs.ts';
import type { CommandContext } from '../command.ts';
import { apply } from '../commands/apply.ts';
import type { ConvertedSources } from '../manifests/source-manifests.ts';
import { exitCodes } from '../output/failure.ts';
import { printServerWarning } from '../output/server-warning.ts';
import type { GlobalOptions } from '../session.ts';
import { LinePrinter } from '../tasks/log-view.ts';
import { readOutput, sendInput } from '../tasks/task-exec.ts';
import { addressLines } from './deploy.ts';
import { openedPorts } from './local-machine.ts';
import { localClusterOf } from './local-target.ts';

type Report = (service: string, message: string, isProblem?: boolean) => void;

export async function watch(
  context: CommandContext,
  { manifests, conversion }: Required<ConvertedSources>,
  { namespace: given, timeout }: GlobalOptions & { timeout?: string },
): Promise<number> {
  const { io, clock, signal } = context;
  const { client, namespace, namespaceFlag = '' } = await context.session();
  const { project, local } = conversion;
  if (watchRulesOf(project).size === 0)
    printServerWarning(io, 'no service has develop.watch, so this command only shows the logs');
  const report: Report = (service, message, isProblem) => {
    for (const line of message.split('\n'))
      (isProblem ? io.err : io.out)(`${service}: ${printableLog(line, io)}\n`);
  };
  const withoutUnchanged = {
    ...io,
    out: (text: string) => void (text.endsWith(' unchanged\n') || io.out(text)),
  };
  let logs: Promise<void> | undefined;
  await watchProject(conversion, {
    client,
    namespace,
    tools: local ? await packedBusybox() : undefined,
    async deploy(watched, rebuilt) {
      const settings = { namespace: given, timeout, sources: { manifests, conversion: watched }, rebuilt };
      const code = await apply(rebuilt ? { ...context, io: withoutUnchanged } : context, [], settings);
      if (code !== exitCodes.ok) throw new Error('not all objects were applied; see the errors above');
    },
    onWatching() {
      io.out('Watching for changes. Press Ctrl-C to stop.\n');
      logs = printLogs(context, conversion, report).catch((error: unknown) =>
        report(project.name, `cannot follow the logs: ${messageOf(error)}`, true),
      );
    },
    onTask: taskReporter(context, conversion, report),
    exec: (task, command, input) => exec(context, task, { command, input }),
    report,
    clock,
    logger: stderrLogger,
    signal,
  });
  await logs;
  io.err(`The services keep running. To stop them, run 'gantry delete -f FILE${namespaceFlag}'.\n`);
  return exitCodes.ok;
}

async function packedBusybox(): Promise<PackedUpload | undefined> {
  const path = await staticBusybox();
  if (!path || basename(path) !== 'busybox') return undefined;
  const entry = { path: 'busybox', bytes: statSync(path).size, type: 'file', isExecutable: true } as const;
  return packUpload({ directory: dirname(path), entries: [entry], ignored: new Map(), skipped: new Map() });
}

async function exec(
  context: CommandContext,
  { metadata, spec }: Task,
  { command, input }: { command: string[]; input: Buffer | undefined },
): Promise<CommandResult> {
  const target = { task: metadata.name, container: spec.containers[0]?.name };
  const request = { command, stdin: input !== undefined, stdout: true, stderr: true, tty: false };
  const stream = await openExec(await context.session(), target, request);
  const output = { stdout: '', stderr: '' };
  try {
    const [exitCode] = await Promise.all([
      readOutput(stream, async (from, bytes) => {
        output[from] += bytes;
      }),
      input && sendInput(stream, Readable.from([input])),
    ]);
    return { exitCode, ...output };
  } finally {
    stream.close();
  }
}

async function printLogs(context: CommandContext, { project }: Conversion, report: Report): Promise<void> {
  const { client, namespace } = await context.session();
  const printer = new LinePrinter(context.io, true);
  const selection = { namespace, labelSelector: taskSelectorOf(project), containers: { all: true } };
  const query = { follow: true, previous: false, timestamps: false, tailLines: 100 };
  await mergedLogs({ ...context, client }, selection, query).forEach((event) => {
    if (event.type === 'line') printer.print(event.source, event.line);
    else if (!hasReason(event.error, 'NotFound') && !context.signal.aborted)
      report(event.source.container, `cannot follow the log: ${messageOf(event.error)}`, true);
  });
}

/** Returns a function that prints a service's addresses when its first task runs, and why a container does not run. */
function taskReporter(context: CommandContext, conversion: Conversion, report: Report): (task: Task) => void {
  const said = new Set<string>();
  const isNew = (key: string): boolean => !said.has(key) && Boolean(said.add(key));
  const printAddresses = async (job: string): Promise<void> => {
    const own = {
      ...conversion,
      objects: conversion.objects.filter(({ object }) => serviceOf(object) === job),
    };
    const target = await localClusterOf(context);
    const lines = await addressLines(context, own, target && (await openedPorts(context, own, target)));
    if (!context.signal.aborted) for (const line of lines) context.io.out(`${line}\n`);
  };
  return ({ metadata: { name, uid, labels, deletionTimestamp }, status }) => {
    const job = labels?.[jobNameLabel];
    if (job === undefined || deletionTimestamp) return;
    if (status.phase === 'Running' && isNew(job))
      printAddresses(job).catch(
        (error: unknown) => context.signal.aborted || report(job, messageOf(error), true),
      );
    const { waiting, terminated } = status.containerStatuses?.[0]?.state ?? {};
    const unschedulable = status.conditions?.find(
      (each) => each.type === 'PodScheduled' && each.status === 'False',
    );
    const isStuck = /BackOff|Err|Fail/.test(waiting?.reason ?? '');
    const problem = terminated
      ? `exited with code ${terminated.exitCode}`
      : (isStuck ? waiting : unschedulable)?.message;
    if (problem && isNew(`${uid} ${problem}`)) report(job, `${name}: ${problem}`, terminated?.exitCode !== 0);
  };
}
