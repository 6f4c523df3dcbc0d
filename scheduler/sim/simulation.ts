/**
 * Replays a trace through the real scheduler (cluster state, queue and decider) on a simulated clock.
 * Deterministic: the same nodes and tasks give the same result and decision hash.
 */
import { type ClusterObjects, objectsOf } from '../cluster-objects.ts';
import { Profile } from '../core/profile.ts';
import { ClusterMeter, type Sample } from './cluster-meter.ts';
import type { SimTask } from './trace.ts';
import { type TaskHistory, TraceRunner } from './trace-runner.ts';

export interface SimResult {
  histories: TaskHistory[];
  samples: Sample[];
  /**
   * For each resource, the fraction of the cluster's allocatable amount that tasks requested. `mean` is the
   * average over time, and `peak` is the maximum.
   */
  utilisation: Record<string, { mean: number; peak: number }>;
  /** The simulated time at which the cluster's resource utilization was highest. */
  peakAt: number;
  decisionHash: string;
}

const wantedSamples = 200;

export interface SimulationOptions extends Omit<ClusterObjects, 'nodes'> {
  profile?: Profile;
  /** Whether tasks may preempt lower-priority tasks. Defaults to true. */
  preempts?: boolean;
}

export function simulate(
  nodes: ClusterObjects['nodes'],
  trace: readonly SimTask[],
  { profile = new Profile(), preempts = true, ...objects }: SimulationOptions = {},
): SimResult {
  let meter: ClusterMeter;
  const work = new TraceRunner(
    trace,
    { profile, preempts },
    {
      onArrival: (task) => meter.expect(task),
      onStart: (task) => meter.add(task),
      onEnd: (task) => meter.remove(task),
    },
  );
  const { core } = work;
  for (const object of objectsOf({ ...objects, nodes })) core.set(object);
  const from = work.seconds;
  const until = trace.reduce((last, { arrival, duration = 0 }) => Math.max(last, arrival + duration), from);
  meter = new ClusterMeter(core.state.snapshot, { startsAt: from, interval: (until - from) / wantedSamples });
  const counts = () => ({ running: meter.running, waiting: core.queue.size });
  for (let at = from; Number.isFinite(at); at = work.nextEventTime()) {
    meter.pass(at, counts());
    work.passTo(at);
  }
  meter.sample(work.seconds, counts());
  return {
    histories: [...work.histories.values()],
    samples: meter.samples,
    utilisation: meter.utilisation(),
    peakAt: meter.peakAt,
    decisionHash: core.decisionHash,
  };
}
