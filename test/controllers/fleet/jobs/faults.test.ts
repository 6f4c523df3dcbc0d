// @module-tag ci
/** Dispatches jobs under seeded random faults. GANTRY_FLEET_SEEDS sets the number of seeds. */
import { expect, onTestFinished, test } from 'vitest';
import { Job } from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { sleep } from '../../../../lib/clock.ts';
import { seededRandom } from '../../../../lib/random.ts';
import { TestFleet, template } from './test-fleet.ts';

const seeds = Array.from({ length: Number(process.env['GANTRY_FLEET_SEEDS'] ?? 3) }, (_, seed) => seed);
const members = ['a', 'b', 'c'];
const maxDelayMs = 30_000;

test.each(seeds)(
  'every job runs exactly once despite partitions, late writes and crashes (seed %i)',
  async (seed) => {
    const fleet = await TestFleet.start({ a: {}, b: {}, c: {} });
    onTestFinished(() => fleet.stop());
    const { clock } = fleet.hub;
    const random = seededRandom(seed);
    fleet.intercept =
      () =>
      async ({ writes }, proceed) => {
        const roll = random.next();
        if (!writes || roll > 0.35) return proceed();
        const late = async () => sleep(clock, random.next() * maxDelayMs).then(proceed);
        if (roll < 0.06) fleet.restartHub();
        const outcome = random.next();
        // After a restart, a slow response lets the former leader continue with what it knew before.
        if (outcome < 0.25) return late();
        if (outcome < 0.5) await proceed();
        else if (outcome < 0.85) late().catch(() => {});
        throw new ApiError('Timeout', 'no response');
      };
    const names = Array.from({ length: 20 }, (_, index) => `job-${index}`);
    for (const name of names) {
      await fleet.submit(name, { runPolicy: 'AtMostOnce', template: template({ cpu: '8', seconds: 5 }) });
      const member = members[Math.floor(random.next() * members.length)]!;
      if (!fleet.partitioned.delete(member) && random.next() < 0.5) fleet.partitioned.add(member);
      await clock.advance(random.next() * 8000);
    }
    fleet.intercept = () => undefined;
    fleet.partitioned.clear();
    const jobs: Job[] = [];
    for (const name of names) jobs.push(await fleet.reaches(name, 'Complete'));
    await clock.advance(2 * maxDelayMs);

    expect(names.map((name) => fleet.runsOf(name))).toEqual(
      jobs.map(({ status }) => [status.dispatch?.cluster]),
    );
    const copies = await Promise.all(members.map(async (name) => (await fleet.client(name).list(Job)).items));
    expect(
      copies
        .flat()
        .map(({ metadata }) => metadata.uid)
        .sort(),
    ).toEqual(jobs.map(({ status }) => status.dispatch?.uid).sort());
    expect(jobs.some(({ status }) => status.dispatch!.attempt > 1)).toBe(true);
  },
);
