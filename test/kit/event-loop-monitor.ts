/**
 * Preloaded into a child process with `--import`, to measure the CPU time between two iterations of its event
 * loop. CPU time is used instead of wall-clock time so that other processes do not affect the result. The
 * parent requests reports over IPC, and each report starts a new measurement.
 */

export interface LoopReport {
  /** The longest CPU time between two event loop iterations, in milliseconds. */
  longestTurnMs: number;
  /** Resident memory in bytes, without garbage when node runs with --expose-gc. */
  residentBytes: number;
}

const intervalMs = 1;
let longestMicros = 0;
let last = process.cpuUsage();

function turn(): void {
  const now = process.cpuUsage();
  // Count only user time. System time is mostly page faults and kernel work, not the code under test.
  longestMicros = Math.max(longestMicros, now.user - last.user);
  last = now;
}

setInterval(turn, intervalMs).unref();

process.on('message', (message) => {
  if (message !== 'report') return;
  turn();
  const longestTurnMs = longestMicros / 1000;
  globalThis.gc?.();
  const report: LoopReport = {
    longestTurnMs,
    residentBytes: process.memoryUsage.rss(),
  };
  longestMicros = 0;
  last = process.cpuUsage();
  process.send?.(report);
});
// A message listener would otherwise keep the process from exiting.
process.channel?.unref();
