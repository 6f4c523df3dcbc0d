import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { dnsLabelError } from '../../api/meta/names.ts';
import { frameworkName, taskName } from '../../mesos/object-names.ts';

describe('names of frameworks and their tasks', () => {
  it.each([
    ['My first Command framework', 'my-first-command-framework'],
    ['Chronos-2.4', 'chronos-2-4'],
    ['***', 'framework'],
  ])('convert %s to %s', (given, name) => expect(frameworkName(given)).toBe(name));

  it('keep a task ID unchanged if it is valid in a name', () => {
    expect(taskName('crawler', '17')).toBe('crawler-17');
  });

  it('do not repeat a framework name that prefixes the task ID', () => {
    expect(taskName('crawler', 'crawler.web-1.7f')).toMatch(/^crawler-web-1-7f-[0-9a-f]{8}$/);
  });

  it('are valid DNS labels and differ for different task IDs', async () => {
    const id = fc.string({ minLength: 1, maxLength: 100, unit: 'grapheme' });
    await fc.assert(
      fc.property(id, id, fc.string(), (one, other, framework) => {
        const [first, second] = [one, other].map((taskId) => taskName(frameworkName(framework), taskId));
        expect(dnsLabelError(first!)).toBeUndefined();
        expect(first === second).toBe(one === other);
      }),
      { seed: 14, numRuns: 500 },
    );
  });
});
