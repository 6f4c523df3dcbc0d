/** Tests the counts of a job's tasks by topology domain. */
import { expect, test } from 'vitest';
import { JobTable } from '../../../../scheduler/core/snapshot/job-table.ts';
import { emptyTally } from '../../../../scheduler/core/snapshot/tally.ts';
import { Topology } from '../../../../scheduler/core/snapshot/topology.ts';

test('the table keeps no counts for a version until one of its tasks is placed', () => {
  const [table, zones] = [new JobTable(), new Topology('zone', 1)];
  zones.set(0, { zone: 'a' });
  expect(table.inDomains('web v2', zones, 0)).toBe(emptyTally);
  table.take('web v2', 0);
  expect(table.inDomains('web v2', zones, 0).counts).toEqual(new Map([[0, 1]]));
});
