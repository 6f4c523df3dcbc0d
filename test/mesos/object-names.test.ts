import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { dnsLabelError } from '../../api/meta/names.ts';
import { frameworkName, taskName } from '../../mesos/object-names.ts';

describe('names of frameworks and their tasks', () => {
  it.each([
    ['My first Command framework', 'my-first-command-framework'],
    ['Chronos-2.4', 'chronos-2-4'],
    ['***', 'framework'],
  ])('%s is called %s', (given, name) => expect(frameworkName(given)).toBe(name));

  it('leave ids as they are where a name can be so', () => {
    expect(taskName('crawler', '17')).toBe('crawler-17');
  });

  it('say once who launched them', () => {
    expect(taskName('crawler', 'crawler.web-1.7f')).toMatch(/^crawler-web-1-7f-[0-9a-f]{8}$/);
  });

  it('are names of hosts, and two ids never have one', () => {
    const id = fc.string({ minLength: 1, maxLength: 100, unit: 'grapheme' });
    fc.assert(
      fc.property(id, id, fc.string(), (one, other, framework) => {
        const [first, second] = [one, other].map((taskId) => taskName(frameworkName(framework), taskId));
        expect(dnsLabelError(first!)).toBeUndefined();
        expect(first === second).toBe(one === other);
      }),
      { seed: 14, numRuns: 500 },
    );
  });
});
