import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { samplesAsCsv, samplesAsSvg } from '../../../scheduler/sim/chart.ts';
import { compactCluster } from '../../../scheduler/sim/compaction.ts';
import { type SimResult, simulate } from '../../../scheduler/sim/simulation.ts';
import { parseNodes, parseTrace, rejectUnknownResources } from '../../../scheduler/sim/trace.ts';
import { nodeOf, taskOf } from '../core-cluster.ts';

const nodes = (count: number, cpu = 4) =>
  parseNodes(
    ['name,cpu,memory', ...Array.from({ length: count }, (_, at) => `n${at},${cpu},8Gi`)].join('\n'),
    'nodes.csv',
  );
const trace = (...lines: string[]) =>
  parseTrace(['arrival,duration,cpu,memory,count', ...lines].join('\n'), 'trace.csv');
const waits = ({ histories }: SimResult) =>
  histories.map(({ placedAt, arrival }) => (placedAt === undefined ? undefined : placedAt - arrival));

describe('a simulation', () => {
  it('keeps a task pending until another has finished', () => {
    const result = simulate(nodes(1), trace('0,100,3,1Gi,1', '10,50,3,1Gi,1'));
    expect(waits(result)).toEqual([0, 90]);
    expect(result.histories.map(({ endedAt }) => endedAt)).toEqual([100, 150]);
    expect(result.utilisation['cpu']).toEqual({ mean: 0.75, peak: 0.75 });
  });

  it('rejects a misspelled column, but not a resource that the cluster lacks', () => {
    const asking = (column: string) => parseTrace(`arrival,cpu,${column}\n0,1,1`, 'trace.csv');
    expect(() => rejectUnknownResources(nodes(1), asking('memory_mib'))).toThrow(
      '"memory_mib", which no node has',
    );
    expect(() => rejectUnknownResources(nodes(1), asking('nvidia.com/gpu'))).not.toThrow();
  });

  it('never places an unschedulable task, and still places the others', () => {
    expect(waits(simulate(nodes(1), trace('0,10,5,1Gi,1', '1,10,1,1Gi,1')))).toEqual([undefined, 0]);
  });

  it('runs tasks without a duration forever', () => {
    const result = simulate(nodes(1), trace('0,,2,1Gi,3'));
    expect(waits(result)).toEqual([0, 0, undefined]);
    expect(result.samples.at(-1)).toMatchObject({ running: 2, waiting: 1, used: { cpu: 1 } });
  });

  it('starts all members of a gang at the same time, once all of them fit', () => {
    const member = (name: string) =>
      taskOf(name, { job: 'mpi', gang: { minMember: 3 }, requests: { cpu: '3' } });
    const gang = ['m0', 'm1', 'm2'].map((name) => ({ task: member(name), arrival: 10, duration: 50 }));
    const result = simulate(nodes(3), [...trace('0,100,3,1Gi,1'), ...gang]);
    expect(result.histories.map(({ placedAt }) => placedAt)).toEqual([0, 100, 100, 100]);
  });

  it('never places any part of a gang that is larger than the cluster', () => {
    const gang = ['m0', 'm1', 'm2'].map((name) => ({
      task: taskOf(name, { job: 'mpi', gang: { minMember: 3 }, requests: { cpu: '3' } }),
      arrival: 0,
    }));
    const result = simulate(nodes(2), [...gang, ...trace('5,10,3,1Gi,2')]);
    expect(waits(result)).toEqual([undefined, undefined, undefined, 0, 0]);
  });

  it('keeps the running tasks of a checkpoint on their nodes', () => {
    const objects = [
      taskOf('runs', { nodeName: 'n1', requests: { cpu: '3' } }),
      taskOf('waits', { requests: { cpu: '3' } }),
      taskOf('over', { nodeName: 'n0', requests: { cpu: '4' }, phase: 'Succeeded' }),
    ];
    const checkpoint = parseTrace(JSON.stringify({ items: objects }), 'tasks.json');
    const result = simulate(
      parseNodes(JSON.stringify([nodeOf('n0'), nodeOf('n1')]), 'nodes.json'),
      checkpoint,
    );
    expect(result.histories.map(({ asked }) => asked.task.metadata.name)).toEqual(['runs', 'waits']);
    expect(result.samples.at(-1)).toMatchObject({ running: 2, waiting: 0 });
  });

  it.each([
    ['openb list', 'sn,cpu_milli,memory_mib,gpu,model\nn0,96000,786432,2,V100'],
    ['table', 'name,cpu,memory,gantry.dev/gpu-milli,label:gantry.dev/gpu-model\nn0,96,768Gi,2000,V100'],
  ])('treats the GPUs in a node file (%s) as shareable devices', (_form, gpuNodes) => {
    const asks = ['half0,4000,1024,1,500,,0,', 'half1,4000,1024,1,500,V100,1,', 'most,4000,1024,1,600,,2,'];
    const head = 'name,cpu_milli,memory_mib,num_gpu,gpu_milli,gpu_spec,creation_time,deletion_time';
    const more = ['more,4000,1024,1,500,,3,', 'other,4000,1024,1,100,T4,4,'];
    const result = simulate(
      parseNodes(gpuNodes, 'nodes.csv'),
      parseTrace([head, ...asks, ...more].join('\n'), 'pods.csv'),
    );
    expect(waits(result)).toEqual([0, 0, 0, undefined, undefined]);
  });

  it('requeues a preempted task and restarts its work, unless preemption is disabled', () => {
    const lines = ['arrival,duration,cpu,memory,priority', '0,100,3,1Gi,0', '40,10,3,1Gi,200000'];
    const asked = () => parseTrace(lines.join('\n'), 'trace.csv');
    const { histories } = simulate(nodes(1), asked());
    expect(histories.map(({ placedAt, endedAt, displaced }) => [placedAt, endedAt, displaced])).toEqual([
      [50, 150, [{ from: 0, until: 40 }]],
      [40, 50, []],
    ]);
    expect(waits(simulate(nodes(1), asked(), { preempts: false }))).toEqual([0, 60]);
  });

  it('returns an empty result for an empty trace and no nodes', () => {
    expect(simulate([], [])).toMatchObject({ histories: [], utilisation: {} });
  });

  const anyTrace = fc.array(
    fc.record({
      arrival: fc.nat(100),
      duration: fc.integer({ min: 1, max: 50 }),
      cpu: fc.integer({ min: 1, max: 5 }),
    }),
    { maxLength: 40 },
  );

  it('is deterministic, overcommits nothing, and places every task that fits an empty node', async () => {
    await fc.assert(
      fc.property(anyTrace, (records) => {
        const parsed = () =>
          parseTrace(JSON.stringify(records.map((one) => ({ ...one, memory: '1Gi' }))), 'trace.json');
        const result = simulate(nodes(2), parsed());
        expect(simulate(nodes(2), parsed()).decisionHash).toBe(result.decisionHash);
        expect(result.utilisation['cpu']?.peak ?? 0).toBeLessThanOrEqual(1);
        const never = result.histories.filter(({ placedAt }) => placedAt === undefined);
        expect(never).toHaveLength(records.filter(({ cpu }) => cpu > 4).length);
      }),
      { numRuns: 100 },
    );
  });
});

describe('cluster compaction', () => {
  it('finds the smallest number of nodes that holds the tasks', () => {
    const tasks = trace('0,,1,1Gi,8').map(({ task }) => task);
    expect(compactCluster(nodes(6), tasks, { trials: 5, seed: 1 })).toEqual({
      nodes: 6,
      needed: 2,
      trials: [2, 2, 2, 2, 2],
    });
  });

  it('needs all nodes when the tasks do not even fit into them', () => {
    const tasks = trace('0,,4,1Gi,8').map(({ task }) => task);
    expect(compactCluster(nodes(6), tasks, { trials: 3, seed: 1 }).needed).toBe(6);
  });
});

describe('the chart', () => {
  const { samples } = simulate(nodes(1), trace('0,100,3,1Gi,1', '10,50,3,1Gi,1'));

  it('is a table with one line per sample', () => {
    const [head, ...rows] = samplesAsCsv(samples).trim().split('\n');
    expect(head).toBe('at,running,waiting,used cpu,used memory,fragmentation');
    expect(rows).toHaveLength(samples.length);
  });

  it('is an SVG with valid numbers and an escaped title', () => {
    const svg = samplesAsSvg(samples, '<trace> & more');
    expect(svg).toContain('&lt;trace> &amp; more');
    expect(svg.match(/<polyline/g)).toHaveLength(5);
    expect(svg).not.toMatch(/NaN|Infinity/);
    expect(samplesAsSvg(simulate([], []).samples, 'empty')).not.toMatch(/NaN|Infinity/);
  });
});

it('the chart of a nearly empty cluster over months has readable axes', () => {
  const svg = samplesAsSvg(simulate(nodes(100), trace('0,12902960,1,1Gi,1')).samples, 'months');
  expect(svg).toContain('>149 days<');
  expect(svg).toContain('>1 %<');
  expect(svg).not.toContain('>100 %<');
});

describe('an invalid trace', () => {
  it.each([
    ['arrival,cpu\nx,1', 'trace:2: arrival: "x" is not a whole number of seconds'],
    ['arrival,cpu\n1,lots', 'trace:2: cpu: "lots" is not a valid quantity'],
    ['[{"arrival":1,"cpu":"-"}]', 'trace: item 1: cpu: "-" is not a valid quantity'],
    ['{"a":1}', 'trace: must contain a JSON array of objects'],
    ['[{"kind":"Node"}]', 'trace: contains an item that is not a valid Task object'],
    ['{', 'trace: '],
    ['name,arrival,cpu\na,1,1\na,2,1', 'trace:3: duplicate name "a", first used in trace:2'],
  ])('%j is rejected with the problem and its location', (text, message) => {
    expect(() => parseTrace(text, 'trace')).toThrow(message);
  });
});
