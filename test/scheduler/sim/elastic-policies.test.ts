// @module-tag ci
/** Tests the simulation of cluster autoscaling policies on small synthetic workloads. */
import { describe, expect, it } from 'vitest';
import { nodeFacts } from '../../../scheduler/core/snapshot/node-facts.ts';
import { knownEndsMachineSeconds } from '../../../scheduler/sim/elastic/known-durations.ts';
import { loads } from '../../../scheduler/sim/elastic/loads.ts';
import { leastMachineSeconds } from '../../../scheduler/sim/elastic/lower-bound.ts';
import { defaultPoolSettings, poolsOf } from '../../../scheduler/sim/elastic/machine-kinds.ts';
import { type LoadStudy, studyPolicies } from '../../../scheduler/sim/elastic/policy-study.ts';
import { parseTrace } from '../../../scheduler/sim/trace.ts';
import { nodeOf } from '../core-cluster.ts';

const node = nodeOf('machine', { allocatable: { cpu: '16', memory: '64Gi', pods: '110' } });
const pools = [{ ...defaultPoolSettings, name: 'machines', node, cost: 1, max: 100 }];

function study(seed: number): LoadStudy {
  const trace = loads.mixed({ hours: 1, cores: 50, seed });
  return studyPolicies(trace, { load: 'mixed', pools, arrivalSeconds: 90, seed });
}

describe('a study of policies', () => {
  const first = study(1);

  it('gives the same figures for the same seed, and others for another', () => {
    expect(study(1)).toEqual(first);
    expect(study(2)).not.toEqual(first);
  });

  it('shows which policies kill work to save machines, and that Gantry does not', () => {
    const { rows } = first;
    expect(rows.map(({ policy }) => policy)).toEqual([
      'Gantry, idleAfter 10m',
      'Gantry, idleAfter 1m',
      'Gantry, idleAfter 0s',
      'Gantry, idleAfter Auto',
      'Fenzo',
      'Cluster Autoscaler',
      'Karpenter',
      'Karpenter, batch work marked',
    ]);
    const of = (name: string) => rows.find(({ policy }) => policy === name)!;
    expect(of('Gantry, idleAfter 1m').ended).toBe(0);
    expect(of('Karpenter').ended).toBeGreaterThan(0);
    for (const { waitingSeconds } of rows) expect(waitingSeconds.p95).toBeLessThanOrEqual(90 + 30);
  });

  it('counts work lost to machine failures, and replaces machines that never join', () => {
    const trace = parseTrace(
      'arrival,cpu,memory,duration,count\n0,16,1Gi,7200,1\n600,16,1Gi,7200,59',
      'trace.csv',
    ).map(({ task, ...one }) => ({
      ...one,
      task: { ...task, spec: { ...task.spec, priority: 100_000, restartPolicy: 'Never' as const } },
    }));
    const failing = { lostArrivals: 0.1, lifeSeconds: 4 * 3600, untilSeconds: 1200 };
    const [row] = studyPolicies(trace, {
      load: 'failing',
      pools,
      arrivalSeconds: 90,
      seed: 1,
      ...failing,
    }).rows;
    expect(row).toMatchObject({ ended: 0, moved: 0 });
    expect(row?.lostCpuHours).toBeGreaterThan(0);
    expect(row?.waitingSeconds.p95).toBeGreaterThan(120);
    expect(row?.waitingSeconds.p95).toBeLessThan(defaultPoolSettings.arrivesWithinMs / 1000);
  });

  it('computes the lower bound from the scarcest resource, in whole machines of one type', () => {
    const trace = parseTrace(
      'arrival,cpu,memory,duration,count\n0,4,1Gi,3600,5\n0,1,64Gi,1800,1',
      'trace.csv',
    );
    expect(leastMachineSeconds(trace, pools, 7200) / 3600).toBeCloseTo(2);
    expect(leastMachineSeconds(trace, pools, 1800) / 1800).toBeCloseTo(2);
  });

  it('computes the lower bound over several machine types, within the maximum of each', () => {
    const small = nodeOf('small', { allocatable: { cpu: '4', memory: '64Gi', pods: '110' } });
    const kinds = [...pools, { ...defaultPoolSettings, name: 'small', node: small, cost: 0.3, max: 2 }];
    const hoursFor = (cores: number): number =>
      leastMachineSeconds(
        parseTrace(`arrival,cpu,memory,count\n0,1,1Gi,${cores}`, 'trace.csv'),
        kinds,
        3600,
      ) / 3600;
    expect([1, 5, 9, 17, 25].map(hoursFor)).toEqual(
      [0.3, 0.6, 1, 1.3, 2].map((hours) => expect.closeTo(hours)),
    );
  });

  it('with known durations, packs tasks that finish together and moves nothing', () => {
    const trace = parseTrace(
      'arrival,cpu,memory,duration,count\n0,8,1Gi,3600,2\n0,8,1Gi,600,2\n1800,8,1Gi,1800,1\n1800,16,1Gi,1800,1',
      'trace.csv',
    );
    expect(knownEndsMachineSeconds(trace, pools[0]!, 7200)).toBe(3600 + 600 + 1800 + 1800);
    expect(knownEndsMachineSeconds(trace, pools[0]!, 2000)).toBe(2000 + 600 + 200 + 200);
    const { knownEndsMachineHours = 0, leastMachineHours } = first;
    expect(knownEndsMachineHours).toBeGreaterThan(leastMachineHours);
  });

  it('with known durations, packs tasks that never finish onto one machine', () => {
    const trace = parseTrace('arrival,cpu,memory,count\n0,4,1Gi,4', 'trace.csv');
    expect(knownEndsMachineSeconds(trace, pools[0]!, 7200)).toBe(7200);
  });

  it('derives a pool from each type of node in a list, priced by size', () => {
    const small = (name: string) => nodeOf(name, { allocatable: { cpu: '8', memory: '32Gi', pods: '110' } });
    const made = poolsOf([node, small('a'), small('b')]);
    expect(made.map(({ max, cost }) => [max, cost])).toEqual([
      [1, 1],
      [2, 0.5],
    ]);
    expect(nodeFacts(made[1]!.node).allocatable['cpu']).toBe(8000);
  });
});
