/** Checks the gates of a release. A source that cannot be read gives the result NoData, never Passed. */
import type { GateStatus, ReleaseGate, ReleaseStatus } from '../../../../api/kinds/jobs/staged-release.ts';
import { Probe, type Task } from '../../../../api/kinds/resources.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { RecentMap } from '../../../../lib/recent-map.ts';
import type { CheckContext } from '../../../monitoring/probe/check.ts';
import { type OutgoingOptions, outgoing } from '../../../toolkit/outgoing/outgoing.ts';
import type { TaskFacts } from '../../job/task-facts.ts';
import type { Observation } from '../decide.ts';
import { judgeErrorRate, type RecentTraffic, trafficBetween } from './error-rate.ts';
import { checkProbe } from './probe.ts';
import { checkQuery } from './prometheus.ts';
import { type Counters, readProxyCounters } from './proxy-counters.ts';

export type GateOptions = Pick<OutgoingOptions, 'allowed' | 'useClusterIps'>;

export class GateChecker {
  readonly #options: GateOptions;
  /** The last proxy counters of each job. After a controller restart, the first check only records a baseline. */
  readonly #readings = new RecentMap<string | undefined, { generation: number; counters: Counters }>(1000);

  constructor(options: GateOptions) {
    this.#options = options;
  }

  /** Returns one result for each gate. */
  check(release: ReleaseStatus, observed: Observation, context: ReconcileContext): Promise<GateStatus[]> {
    const { namespace = '' } = observed.job.metadata;
    const tasks = { canaries: tasksOf(observed.canaries), stable: tasksOf(observed.stable) };
    const contextFor = (preferredTasks: readonly Task[]): CheckContext => ({
      outgoing: outgoing({ namespace, ...this.#options, preferredTasks }, context),
      clock: context.clock,
      signal: context.signal,
    });
    let traffic: Promise<RecentTraffic> | undefined;
    const checkGate = async (
      { errorRate, prometheus, probe = '' }: ReleaseGate,
      at: number,
    ): Promise<GateStatus> => {
      if (prometheus) {
        // Put ready tasks first, because only the first stable tasks are queried and unready ones may have no samples.
        const readyFirst = observed.stable.toSorted(
          (left, right) => Number(right.ready) - Number(left.ready),
        );
        const names = { canaries: namesOf(tasks.canaries), stable: namesOf(tasksOf(readyFirst)) };
        return checkQuery(prometheus, names, contextFor(tasks.canaries));
      }
      if (errorRate) {
        traffic ??= this.#newTraffic(release, observed, context);
        return judgeErrorRate(errorRate, await traffic, release.gates?.[at]);
      }
      const found = context.cache(Probe).get({ namespace, name: probe });
      if (!found) return { result: 'NoData', message: `Probe ${JSON.stringify(probe)} not found` };
      return checkProbe(found, tasks, contextFor);
    };
    return Promise.all((observed.plan.gates ?? []).map(checkGate));
  }

  async #newTraffic(
    { generation }: ReleaseStatus,
    observed: Observation,
    context: ReconcileContext,
  ): Promise<RecentTraffic> {
    const { uid, namespace = '' } = observed.job.metadata;
    const canaries = new Set(namesOf(tasksOf(observed.canaries)));
    const stable = new Set(namesOf(tasksOf(observed.stable)));
    const names = new Set([...canaries, ...stable]);
    const { counters, problem } = await readProxyCounters({ namespace, names }, context);
    const last = this.#readings.get(uid);
    this.#readings.set(uid, { generation, counters });
    const before: Counters = last?.generation === generation ? last.counters : new Map();
    const isRouted = [...counters.values()].some(({ task }) => canaries.has(task));
    return {
      ...trafficBetween(before, counters, canaries),
      stable: trafficBetween(before, counters, stable),
      problem: problem ?? (isRouted ? undefined : 'no Ingress or Gateway routes requests to the new version'),
    };
  }
}

const tasksOf = (facts: readonly TaskFacts[]): Task[] => facts.map(({ task }) => task);
const namesOf = (tasks: readonly Task[]): string[] => tasks.map(({ metadata }) => metadata.name);
