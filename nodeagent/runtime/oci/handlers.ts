/** Finds the OCI runtimes that RuntimeClasses can select on this node. Runs once, when the agent starts. */
import { isAbsolute } from 'node:path';
import { isGvisor, usesNetstack } from '../../../api/kinds/tasks/gvisor.ts';
import type { Logger } from '../../../lib/logger.ts';
import { readIfExists } from '../../cgroup/cgroup-files.ts';
import { tryStartCommand } from '../../start-command.ts';
import type { DriverName, RuntimeHandler } from '../runtime.ts';
import { findTool } from './runc.ts';

const wellKnown = ['runc', 'runsc', 'crun'];
/** The agent does not renew its lease while it waits. */
const trialTimeoutMs = 10_000;

interface HandlerSearch {
  /** The handlers from `--runtime-handlers`. They replace installed programs of the same name. */
  configured: readonly RuntimeHandler[];
  driver: DriverName;
  hasTaskNetworks: boolean;
  logger: Logger;
}

/** Returns the usable handlers, and logs why each other one is left out. */
export async function findHandlers(search: HandlerSearch): Promise<RuntimeHandler[]> {
  const { configured, logger } = search;
  if (search.driver !== 'oci') {
    if (configured.length > 0) logger.warn({}, '--runtime-handlers has no effect without the oci driver');
    return [];
  }
  const names = wellKnown.filter((name) => !configured.some((handler) => handler.name === name));
  const found = await Promise.all(names.map(async (name) => ({ name, path: await findTool(name) })));
  const usable: RuntimeHandler[] = [];
  for (const handler of [...found.filter(({ path }) => isAbsolute(path)), ...configured]) {
    const problem = await problemOf(handler, search);
    if (problem) logger.warn({ handler: handler.name }, `the runtime handler is not available: ${problem}`);
    else usable.push(handler);
  }
  return usable;
}

async function problemOf(handler: RuntimeHandler, search: HandlerSearch): Promise<string | undefined> {
  const { name, path } = handler;
  if (isGvisor(name) && !search.hasTaskNetworks) return 'gVisor needs task networks; set --task-cidr';
  if (name === 'crun' && readIfExists('/sys/fs/cgroup/unified/cgroup.controllers').trim() !== '')
    return 'crun does not support cgroup v1 and v2 controllers together';
  if (!search.configured.includes(handler) && !usesNetstack(name)) return undefined;
  const { exitCode, stdout: version } = await tryStartCommand(path, ['--version']);
  if (exitCode !== 0) return `${path} --version failed`;
  if (version.startsWith('runsc ') !== isGvisor(name))
    return isGvisor(name)
      ? `the name is reserved for gVisor, but ${path} is not runsc`
      : `${path} is gVisor, so the name must be runsc or gvisor, or start with runsc- or gvisor-`;
  if (!isGvisor(name)) return undefined;
  return (usesNetstack(name) && (await netstackProblem(version))) || sandboxProblem(path);
}

/**
 * Runs a shell in a sandbox without a network, and returns why that failed. The version of runsc does not tell whether
 * it works with a node's CPU, kernel and ptrace policy (https://github.com/google/gvisor/issues/9750).
 */
export async function sandboxProblem(runsc: string): Promise<string | undefined> {
  // A fork and a signal handler make gVisor save and restore the CPU's state, whose size depends on the model.
  const script = 'trap "exit 0" USR1; /bin/true && kill -USR1 $$; exit 1';
  const args = ['--network=none', '--ignore-cgroups', 'do', '/bin/sh', '-c', script];
  const { exitCode, stderr } = await tryStartCommand(runsc, args, { cwd: '/', timeoutMs: trialTimeoutMs });
  if (exitCode === 0) return undefined;
  const [reason] = stderr.trim().split('\n');
  return `${runsc} cannot run a sandbox on this machine (exit code ${exitCode ?? 'none'}): ${reason}; try a current release of gVisor`;
}

/**
 * An older runsc refuses a network namespace that has the sysctl net.core.rmem_default, which recent kernels show
 * in all of them (https://github.com/google/gvisor/issues/10704).
 */
async function netstackProblem(version: string): Promise<string | undefined> {
  const [date] = /\b20\d{6}\b/.exec(version) ?? [];
  if (date === undefined || date >= '20240801') return undefined;
  const { exitCode } = await tryStartCommand('unshare', [
    '--net',
    'test',
    '-e',
    '/proc/sys/net/core/rmem_default',
  ]);
  if (exitCode !== 0) return undefined;
  return `the network stack of runsc ${date} does not start on this kernel; install a current release of gVisor`;
}
