/** Sets the container's log file. Each start writes to a new, numbered file. */
import { rm } from 'node:fs/promises';
import { logPaths } from '../logs/log-files.ts';
import type { StartHook } from './hook.ts';

export const logHook: StartHook = async ({ node, record, containerRecord, spec }) => {
  const paths = logPaths(node.logDirectory, record.uid, containerRecord.name);
  node.podLogs?.prepare(record, containerRecord.name);
  spec.logPath = paths.current(containerRecord.starts);
  if (containerRecord.starts < 2) return undefined;
  // Retain the logs of the container's current run and of its previous run. Delete the logs of older runs.
  for (const old of await paths.olderThan(containerRecord.starts - 1)) await rm(old, { force: true });
  return undefined;
};
