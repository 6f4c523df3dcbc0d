/** Tests how the dashboard formats numbers and times. */
import { expect, test } from 'vitest';
import { timeText } from '../../../dashboard/web/ui/time-text.ts';
import { countText } from '../../../dashboard/web/ui/units.ts';

test('numbers read as Intl formats them in English', () => {
  const counts = [0, 0.25, 999, 999.9999, 1000, -123_456, 1234.5678, Number.MAX_SAFE_INTEGER];
  expect(counts.map(countText)).toEqual(counts.map((count) => count.toLocaleString('en')));
});

test('times are local, and midnight is 00:00', () => {
  const epochMs = new Date(2026, 0, 5, 0, 0, 7).getTime();
  const texts = (['day', 'minute', 'both', 'full'] as const).map((form) => timeText(epochMs, form));
  expect(texts).toEqual(['5 Jan', '00:00', '5 Jan, 00:00', '5 Jan, 00:00:07']);
});
