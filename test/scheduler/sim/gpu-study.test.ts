// @module-tag ci
import * as fc from 'fast-check';
import { describe, expect, it, test } from 'vitest';
import { Fragmentation } from '../../../bench/kit/gpu-study/fragmentation.ts';
import { GpuCluster, isShared } from '../../../bench/kit/gpu-study/gpu-cluster.ts';
import { makePolicy, type PolicyName, policyNames } from '../../../bench/kit/gpu-study/gpu-policies.ts';
import { inflate, renamed, runGpuStudy } from '../../../bench/kit/gpu-study/gpu-study.ts';
import { openbNodes, openbTasks } from '../../../bench/kit/gpu-study/openb-lists.ts';
import { seededRandom } from '../../../lib/random.ts';
import { DecisionHash } from '../../../scheduler/core/snapshot/decision-hash.ts';
import { parseCsv } from '../../../scheduler/sim/csv.ts';
import type { GpuNode, GpuShape } from '../../../scheduler/sim/openb.ts';
import { needs } from '../../kit/prerequisites.ts';
import { openbTraces, readOpenb } from './openb-data.ts';

const shape = (gpus: number, gpuMilli: number, more: Partial<GpuShape> = {}): GpuShape => ({
  cpuMilli: 1000,
  memoryMib: 1024,
  gpus,
  gpuMilli,
  models: [],
  ...more,
});
const node = (name: string, gpus: number, more: Partial<GpuNode> = {}): GpuNode => ({
  name,
  cpuMilli: 32_000,
  memoryMib: 65_536,
  gpus,
  model: 'T4',
  ...more,
});

const anyShape = fc.oneof(
  fc.record({ gpus: fc.constant(1), gpuMilli: fc.constantFrom(100, 250, 500, 700) }),
  fc.record({ gpus: fc.constantFrom(1, 2, 4), gpuMilli: fc.constant(1000) }),
  fc.constant({ gpus: 0, gpuMilli: 0 }),
);
const anyScenario = fc.record({
  nodes: fc.array(fc.constantFrom(0, 1, 2, 4, 8), { minLength: 1, maxLength: 6 }),
  shapes: fc.array(anyShape, { minLength: 1, maxLength: 6 }),
  arrivals: fc.array(fc.nat(5), { minLength: 1, maxLength: 60 }),
});

/** Returns the decision hash from scoring every node for every task, without caching. */
function decisionsByFullScan(nodes: GpuNode[], arrivals: GpuShape[], name: PolicyName): string {
  const hash = new DecisionHash();
  const cluster = new GpuCluster(nodes);
  const policy = makePolicy(name, arrivals, seededRandom(1));
  for (const [index, one] of arrivals.entries()) {
    let best: { at: number; score: number } | undefined;
    for (let at = 0; at < cluster.size; at++) {
      if (!cluster.fits(at, one)) continue;
      const score = policy.score(cluster, at, one);
      if (!best || score > best.score) best = { at, score };
    }
    if (best) cluster.place(best.at, one, isShared(one) ? policy.device(cluster, best.at, one) : 0);
    hash.add(`${index}`, best && `${best.at}`);
  }
  return hash.toString();
}

describe('a simulated GPU cluster', () => {
  it('shares GPUs between fractional requests, but not with whole-GPU requests', () => {
    const cluster = new GpuCluster([node('a', 2)]);
    cluster.place(0, shape(1, 300), 0);
    expect(cluster.fits(0, shape(2, 1000))).toBe(false);
    expect(cluster.fits(0, shape(1, 1000))).toBe(true);
    cluster.place(0, shape(1, 1000), 0);
    expect(cluster.fits(0, shape(1, 700))).toBe(true);
    expect(cluster.fits(0, shape(1, 701))).toBe(false);
    expect(cluster.allocated).toBe(1300);
  });

  it('runs a task only on the GPU models that it names', () => {
    const cluster = new GpuCluster([node('a', 1, { model: 'G2' }), node('b', 1)]);
    expect([0, 1].map((at) => cluster.fits(at, shape(1, 500, { models: ['T4', 'P100'] })))).toEqual([
      false,
      true,
    ]);
  });
});

describe('expected fragmentation', () => {
  it('is the GPU capacity that the typical task cannot use', () => {
    const cluster = new GpuCluster([node('a', 2)]);
    const fragmentation = new Fragmentation([shape(1, 600)]);
    expect(fragmentation.of(cluster, 0)).toBe(0);
    cluster.place(0, shape(1, 500), 0);
    expect(fragmentation.of(cluster, 0)).toBe(500);
    cluster.place(0, shape(1, 500), 1);
    expect(fragmentation.of(cluster, 0)).toBe(1000);
  });

  it('is computed for a hypothetical placement without changing the cluster', () => {
    const cluster = new GpuCluster([node('a', 2)]);
    const fragmentation = new Fragmentation([shape(1, 600)]);
    expect(fragmentation.afterPlacing(cluster, 0, { shape: shape(1, 500), device: 1 })).toBe(500);
    expect([...cluster.deviceFree.slice(0, 2)]).toEqual([1000, 1000]);
  });
});

describe('the study', () => {
  const scored = policyNames.filter((name) => name !== 'Random');

  it.each(scored)('%s places tasks the same with cached scores as with a full scan', async (name) => {
    await fc.assert(
      fc.property(anyScenario, ({ nodes: gpus, shapes, arrivals: picks }) => {
        const nodes = gpus.map((count, at) => node(`n${at}`, count));
        const known = shapes.map(({ gpus: count, gpuMilli }) => shape(count, gpuMilli));
        const arrivals = picks.map((at) => known[at % known.length]!);
        const result = runGpuStudy(nodes, arrivals, makePolicy(name, arrivals, seededRandom(1)));
        expect(result.decisionHash).toBe(decisionsByFullScan(nodes, arrivals, name));
        expect(result.placed + result.refused).toBe(arrivals.length);
      }),
      { numRuns: 50 },
    );
  });

  it('is the same for the same seed', () => {
    const nodes = [node('a', 4), node('b', 8)];
    const workload = [shape(1, 300), shape(2, 1000), shape(0, 0)];
    const runs = [1, 1, 2].map((seed) => {
      const arrivals = inflate(workload, { capacity: 12_000, ratio: 1.3, random: seededRandom(seed) });
      return runGpuStudy(nodes, arrivals, makePolicy('Random', workload, seededRandom(seed))).decisionHash;
    });
    expect(runs[0]).toBe(runs[1]);
    expect(runs[0]).not.toBe(runs[2]);
  });
});

describe('renamed nodes', () => {
  const trace = Array.from({ length: 12 }, (_, at) => node(`n${at}`, at % 9));
  const gpusByName = (nodes: readonly GpuNode[]): number[] => [...new GpuCluster(nodes).gpuCount];

  it('are the same machines', () => {
    const sorted = (nodes: readonly GpuNode[]): number[] => gpusByName(nodes).sort((a, b) => a - b);
    expect(sorted(renamed(trace, seededRandom(1)))).toEqual(sorted(trace));
  });

  it('break ties in an order that depends on the seed, not on the trace', () => {
    const orders = [1, 1, 2].map((seed) => gpusByName(renamed(trace, seededRandom(seed))));
    expect(orders[0]).toEqual(orders[1]);
    expect(orders[0]).not.toEqual(orders[2]);
    expect(orders[0]).not.toEqual(gpusByName(trace));
  });
});

describe('the published results', () => {
  const mean = (values: readonly number[]): number =>
    values.reduce((sum, value) => sum + value, 0) / values.length;
  const published = (policy: string): number => {
    const known = { texts: ['workload', 'sc_policy'], numbers: [] };
    const table = parseCsv(readOpenb('published_gpu_allocation.csv'), { file: 'published', known });
    const values = table.rows
      .filter(
        (row) =>
          table.text(row, 'workload')?.endsWith('_default') && table.text(row, 'sc_policy')?.endsWith(policy),
      )
      .map((row) => Number(table.text(row, '100')));
    return mean(values);
  };

  test.each(policyNames)(
    'are matched by %s within 0.5 points, averaged over three seeds',
    needs(openbTraces),
    (name) => {
      const nodes = openbNodes(readOpenb('openb_node_list_gpu_node.csv'), 'nodes');
      const workload = openbTasks(readOpenb('openb_pod_list_default.csv'), 'default');
      const { capacity } = new GpuCluster(nodes);
      const runs = [42, 43, 44].map((seed) => {
        const random = seededRandom(seed);
        const arrivals = inflate(workload, { capacity, ratio: 1.3, random });
        return runGpuStudy(renamed(nodes, random), arrivals, makePolicy(name, workload, random))
          .allocation[100]!;
      });
      expect(Math.abs(mean(runs) - published(name))).toBeLessThan(0.5);
    },
  );
});

describe('trace parsing', () => {
  it.each([
    ['sn,cpu_milli\na,1', 'nodes:1: missing required column "memory_mib"'],
    ['sn,cpu_milli,memory_mib,gpu,model\na,x,1,1,', 'nodes:2: cpu_milli: "x" is not a non-negative integer'],
    ['sn,cpu_milli,memory_mib,gpu,model\na,-1,1,1,', 'nodes:2: cpu_milli: "-1" is not'],
    [
      'sn,cpu_milli,memory_mib,gpu,model\na,1,1,1,m,more',
      'nodes:2: the line has 6 fields, but the header has 5',
    ],
  ])('rejects %j with the problem and its line', (text, message) => {
    expect(() => openbNodes(text, 'nodes')).toThrow(message);
  });
});
