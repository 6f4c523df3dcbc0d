/** Tests exclusive CPUs: which containers get them, which CPUs are chosen, and the CPU list format. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { exclusiveCpuCount } from '../../../api/kinds/tasks/task-qos.ts';
import type { Container } from '../../../api/kinds/tasks/task-spec.ts';
import { chooseCpus } from '../../../nodeagent/cpus-and-devices/choose-cpus.ts';
import { formatCpuList, parseCpuList } from '../../../nodeagent/cpus-and-devices/cpu-list.ts';

/** Maps a CPU to its physical core. Each core has two threads: 0 and 4, 1 and 5, and so on. */
const coreOf = (cpu: number): string => `${cpu % 4}`;

describe('the exclusive CPUs of a container', () => {
  it.each([
    [[0, 1, 2, 3, 4, 5, 6, 7], 2, [0, 4]],
    [[1, 2, 3, 5, 6], 2, [1, 5]],
    [[1, 2, 3, 5, 6], 4, [1, 2, 5, 6]],
    [[1, 2, 3], 2, [1, 2]],
    [[1, 2, 5], 3, [1, 2, 5]],
    [[1, 2, 3], 4, undefined],
    [[], 1, undefined],
  ])('with %j free and %i requested are %j', (free, count, chosen) => {
    expect(chooseCpus(free, count, coreOf)).toEqual(chosen);
  });

  it('are free, distinct and as many as requested', async () => {
    await fc.assert(
      fc.property(
        fc.uniqueArray(fc.integer({ min: 0, max: 15 })),
        fc.integer({ min: 1, max: 16 }),
        (free, count) => {
          const chosen = chooseCpus(free, count, (cpu) => `${cpu >> 1}`);
          expect(chosen?.length).toBe(count <= free.length ? count : undefined);
          expect(new Set(chosen).size).toBe(chosen?.length ?? 0);
          for (const cpu of chosen ?? []) expect(free).toContain(cpu);
        },
      ),
    );
  });

  const both = (cpu: string, memory?: string): Container['resources'] => {
    const amounts = { cpu, ...(memory === undefined ? {} : { memory }) };
    return { requests: amounts, limits: amounts };
  };
  it.each([
    [2, [both('2', '1Gi')]],
    [1, [both('1000m', '1Gi'), both('500m', '1Gi')]],
    [0, [both('1500m', '1Gi')]],
    [0, [both('2')]],
    [0, [both('2', '1Gi'), {}]],
    [0, [{ requests: { cpu: '1', memory: '1Gi' }, limits: { cpu: '2', memory: '1Gi' } }]],
  ])('number %i for the first container of %j', (count, all) => {
    const containers = all.map((resources, index): Container => ({ name: `c${index}`, resources }));
    expect(exclusiveCpuCount({ containers }, containers[0]!)).toBe(count);
  });
});

it.each([
  ['0-3,8', [0, 1, 2, 3, 8]],
  ['5', [5]],
  ['', []],
])('parses and formats the CPU list %j', (text, cpus) => {
  expect(parseCpuList(`${text}\n`)).toEqual(cpus);
  expect(formatCpuList([...cpus].reverse())).toBe(text);
});
