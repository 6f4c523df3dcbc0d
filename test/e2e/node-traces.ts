/**
 * Finds the host resources that belong to the tasks of one node of a local cluster, in order to detect leaks.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { LocalCluster } from './local-cluster.ts';

/**
 * Returns one line per mount, cgroup, process, network namespace, address and file that belongs to a task.
 */
export function nodeTraces(cluster: LocalCluster, node: string): string[] {
  const directory = join(cluster.directory, 'nodes', node);
  const run = join(cluster.runDirectory, node);
  const group = `/gantry/${cluster.machineName}/${node}`;
  return [
    ...mountsBelow(directory, run),
    ...groupsBelow(group),
    ...processesOf(group, run),
    ...['tasks', 'volumes', 'c', 'host/var/log/pods', 'host/var/log/containers'].flatMap((name) =>
      filesIn(join(directory, name)),
    ),
    // The logs of deleted tasks are retained on purpose, with a copy of the task record, so they are not
    // leaks.
    ...subdirectories(join(directory, 'logs'))
      .filter((uid) => !existsSync(join(directory, 'logs', uid, 'task.json')))
      .map((uid) => `file logs/${uid}`),
    ...['netns', 'runc', 'exits', 's', 'c', 'x', 'fence/tasks'].flatMap((name) => filesIn(join(run, name))),
    ...filesIn(join(run, 'cni/gantry')).filter((file) => /\/\d[\d.]*$/.test(file)),
  ].map((line) => line.replaceAll(cluster.directory, '…'));
}

function mountsBelow(...directories: string[]): string[] {
  const targets = readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' ')[1] ?? '');
  return targets
    .filter((target) => directories.some((directory) => target.startsWith(`${directory}/`)))
    .map((target) => `mount ${target}`);
}

/** Lists the cgroups of tasks and their containers, in every hierarchy. */
function groupsBelow(group: string): string[] {
  const root = '/sys/fs/cgroup';
  const hierarchies = [root, ...subdirectories(root).map((name) => join(root, name))];
  return hierarchies.flatMap((hierarchy) =>
    subdirectories(join(hierarchy, group)).map(
      (name) => `group ${relative(root, join(hierarchy, group, name))}`,
    ),
  );
}

/**
 * Lists the processes in task cgroups, and helpers (supervisors, plugins, commands) that refer to the node's
 * run directory. Excludes the agent.
 */
function processesOf(group: string, run: string): string[] {
  return subdirectories('/proc').flatMap((pid) => {
    if (!/^\d+$/.test(pid)) return [];
    const command = readIfThere(`/proc/${pid}/cmdline`).replaceAll('\0', ' ');
    if (command.includes('nodeagent/main.js') || command.includes('gantry-guard')) return [];
    const isTasks = readIfThere(`/proc/${pid}/cgroup`).includes(`${group}/`) || command.includes(`${run}/`);
    return isTasks ? [`process ${pid} ${command}`] : [];
  });
}

function filesIn(directory: string): string[] {
  try {
    return readdirSync(directory).map((name) => `file ${join(directory, name)}`);
  } catch {
    return [];
  }
}

function subdirectories(directory: string): string[] {
  try {
    return readdirSync(directory, { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? entry.name : [],
    );
  } catch {
    return [];
  }
}

function readIfThere(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
