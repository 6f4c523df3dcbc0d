import { spawn } from 'node:child_process';
import { afterEach, describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { type ProcessRow, processTable, psRows } from '../../../nodeagent/stats/process-table.ts';
import { ProcessUsage } from '../../../nodeagent/stats/process-usage.ts';
import type { ContainerLife } from '../../../nodeagent/task/task-record.ts';
import { patience } from '../../kit/eventually.ts';
import { record, task, testUid } from '../../kit/nodeagent-objects.ts';

describe('unconfined task processes', () => {
  const clock = new VirtualClock();
  const running = (cid: string, pid: number): ContainerLife => ({
    state: 'running',
    cid,
    pid,
    startedAtMs: 0,
  });

  it('are counted with their descendants per container, task and node, and CPU time survives restarts', async () => {
    const known = record(task(), {}, { life: running('c1', 7) });
    let rows: ProcessRow[] = [
      { pid: 7, parent: 1, group: 7, cpuNanos: 4, memoryBytes: 90 },
      // A descendant may have lost its parent (pid 12) or left the process group (pids 10 and 11).
      { pid: 12, parent: 1, group: 7, cpuNanos: 2, memoryBytes: 50 },
      { pid: 11, parent: 10, group: 10, cpuNanos: 0, memoryBytes: 4 },
      { pid: 10, parent: 7, group: 10, cpuNanos: 1, memoryBytes: 6 },
      { pid: 9, parent: 1, group: 9, cpuNanos: 99, memoryBytes: 999 },
    ];
    const usage = new ProcessUsage({ parent: '/n1', records: () => [known], table: () => rows, clock });
    for (const path of ['/n1', `/n1/${testUid}`, `/n1/${testUid}/c1`])
      expect(usage.usage(path)).toMatchObject({ cpuNanos: 8, workingSetBytes: 150, pids: 4 });
    // The container exits and restarts.
    known.containers[0]!.life = running('c2', 8);
    rows = [{ pid: 8, parent: 1, group: 8, cpuNanos: 3, memoryBytes: 10 }];
    await clock.advance(1000);
    expect(usage.usage(`/n1/${testUid}`)).toMatchObject({ cpuNanos: 12, memoryBytes: 10, pids: 1 });
    expect(usage.usage(`/n1/${testUid}/c2`)).toMatchObject({ cpuNanos: 4 });
    expect(usage.usage('/n1/other')).toMatchObject({ cpuNanos: 0, pids: 0 });
  });
});

describe('the process table', () => {
  const started: number[] = [];
  afterEach(() => {
    for (const pid of started.splice(0)) process.kill(-pid, 'SIGKILL');
  });

  it('lists running processes with their process group', async () => {
    const { pid = 0 } = spawn('sh', ['-c', 'sleep 600 & wait'], { detached: true, stdio: 'ignore' });
    started.push(pid);
    const rows = (): ProcessRow[] => processTable().filter(({ group }) => group === pid);
    await expect.poll(() => rows().length, patience).toBe(2);
    expect(rows()[0]?.memoryBytes).toBeGreaterThan(0);
  });

  it('is read from ps where there is no /proc', () => {
    expect(psRows('    1 0    1  9000   0:12.50\n  502 1  501   128 1-02:00:01\n')).toEqual([
      { pid: 1, parent: 0, group: 1, cpuNanos: 12.5e9, memoryBytes: 9000 * 1024 },
      { pid: 502, parent: 1, group: 501, cpuNanos: (86_400 + 7201) * 1e9, memoryBytes: 128 * 1024 },
    ]);
  });
});
