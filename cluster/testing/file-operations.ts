/** Tells whether this process is waiting for the file system, so that a virtual clock can stand still meanwhile. */
import { createHook } from 'node:async_hooks';

/** Node.js reads or writes a whole file in one job, which `process.getActiveResourcesInfo()` does not list. */
const wholeFileJobs = new Set<number>();

// The hook is always enabled, because a job can start before anyone asks.
createHook({
  init(id, type, _trigger, resource) {
    if (type === 'FSREQCALLBACK' && resource.constructor.name.endsWith('Job')) wholeFileJobs.add(id);
  },
  after: (id) => void wholeFileJobs.delete(id),
  trackPromises: false,
}).enable();

export function hasPendingFileOperations(): boolean {
  return (
    wholeFileJobs.size > 0 || process.getActiveResourcesInfo().some((type) => /^FSReq|CloseReq$/.test(type))
  );
}
