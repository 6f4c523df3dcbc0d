import { describe, expect, test } from 'vitest';
import { SimilarEvents } from '../../client/similar-events.ts';
import { VirtualClock } from '../../lib/clock.ts';

/**
 * Runs a space-separated script of events and returns it with each combined event replaced by `many`. `a1` is
 * message 1 of group a, and `+90` advances the clock by 90 seconds.
 */
async function runScript(story: string): Promise<string> {
  const clock = new VirtualClock(0);
  const similar = new SimilarEvents({ clock, most: 3, windowMs: 60_000 });
  const answers: string[] = [];
  for (const word of story.split(' ')) {
    if (word.startsWith('+')) await clock.advance(Number(word) * 1000);
    else answers.push(similar.shouldAggregate(word.slice(0, 1), word.slice(1)) ? 'many' : word);
  }
  return answers.join(' ');
}

describe('similar events', () => {
  test.each([
    ['are recorded individually below the threshold', 'a1 a2', 'a1 a2'],
    ['are combined once they reach the threshold', 'a1 a2 a3 a4 a5', 'a1 a2 many many many'],
    ['count only once if they are identical', 'a1 a1 a1 a1 a2', 'a1 a1 a1 a1 a2'],
    ['are counted per group', 'a1 b1 a2 b2 a3 b2', 'a1 b1 a2 b2 many b2'],
    [
      'are recorded individually again after the window expires',
      'a1 a2 a3 +61 a4 a5 a6',
      'a1 a2 many a4 a5 many',
    ],
    ['stay combined while they keep arriving', 'a1 a2 a3 +59 a4 +59 a5', 'a1 a2 many many many'],
  ])('%s', async (_what, story, expected) => {
    expect(await runScript(story)).toBe(expected);
  });
});
