import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { type SchedulingResult, taskScheduler } from '../../../scheduler/library/index.ts';
import { type Call, constrained, type FenzoCase, placing, scaled } from './fenzo-cases.ts';

function outcomeOf(result: SchedulingResult, expected: Call['expect']): Call['expect'] {
  const { assignments, unplaced, unused, scaling } = result;
  const all = {
    placed: assignments.map(({ tasks }) => tasks.length).sort((left, right) => right - left),
    on: assignments.map(({ node }) => node).sort(),
    unplaced: unplaced.length,
    unused: unused.length,
    leaving: [...new Set(scaling.flatMap(({ remove }) => remove.map((name) => name.split('-')[0]!)))].sort(),
    scaling: scaling.map(({ group, add, remove }) => ({
      group,
      ...(add > 0 ? { add } : {}),
      ...(remove.length > 0 ? { remove: remove.length } : {}),
    })),
  };
  return Object.fromEntries(Object.entries(all).filter(([name]) => name in expected));
}

async function play({ options, calls }: FenzoCase): Promise<void> {
  const clock = new VirtualClock();
  const scheduler = taskScheduler({ ...options, clock });
  for (const { after = 0, tasks = [], offers, expect: expected } of calls) {
    await clock.advance(after * 1000);
    expect(outcomeOf(scheduler.scheduleOnce(tasks, offers), expected)).toEqual(expected);
  }
}

describe('Fenzo compatibility', () => {
  it.each([...placing, ...constrained, ...scaled])('$name ($source)', play);
});
