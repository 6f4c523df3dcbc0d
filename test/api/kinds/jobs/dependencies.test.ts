import { expect, it } from 'vitest';
import { readDependencies, unmetDependencies } from '../../../../api/kinds/jobs/dependencies.ts';
import { dependenciesCondition } from '../../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../../api/kinds/resources.ts';
import { seededRandom } from '../../../../lib/random.ts';

/** Searches from the first of `length` waiting jobs, and expects the same result from the jobs that were read. */
async function search(length: number, awaited: (number: number) => number[]) {
  const conditions = [{ type: dependenciesCondition, status: 'False', observedGeneration: 1 }];
  const jobs = Array.from({ length }, (_, number) => ({
    metadata: { name: `${number}`, generation: 1 },
    spec: { type: 'Batch', after: awaited(number).map((other) => ({ job: `${other}` })) },
    status: { conditions },
  })) as unknown as Job[];
  let reads = 0;
  const jobNamed = await readDependencies(jobs[0]!, async (name) => {
    reads++;
    return jobs[Number(name)];
  });
  const unmet = unmetDependencies(jobs[0]!, jobNamed);
  expect(unmet).toEqual(unmetDependencies(jobs[0]!, (name) => jobs[Number(name)]));
  return { reads, reason: unmet[0]?.reason };
}

it.each([
  [201, 'DependencyCycle'],
  [202, 'WaitingForDependency'],
  [2000, 'WaitingForDependency'],
])('a job in a ring of %i reads 201 jobs, and reports %s', async (length, reason) => {
  expect(await search(length, (number) => [(number + 1) % length])).toEqual({ reads: 201, reason });
});

it('the jobs that were read suffice for the search, also when it ends at its limit', async () => {
  const random = seededRandom(1);
  const below = (limit: number): number => Math.floor(random.next() * limit);
  const reasons = new Set<string | undefined>();
  for (let round = 0; round < 100; round++) {
    // Most dependencies point forward. A few close a cycle, or name a missing job.
    const { reason } = await search(500, (number) =>
      number > 450 ? [] : [1, 16, 31].map((step) => (below(200) ? number + step + below(15) : below(700))),
    );
    reasons.add(reason);
  }
  expect([...reasons].sort()).toEqual(['DependencyCycle', 'DependencyNotFound', 'WaitingForDependency']);
});
