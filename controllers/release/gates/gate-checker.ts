/** Checks the gates of a release. A source that cannot be read gives the result NoData, never Passed. */
import type { GateStatus, ReleaseGate, ReleaseStatus } from '../../../api/kinds/jobs/staged-release.ts';
import { Probe, type Task } from '../../../api/kinds/resources.ts';
import type { ObjectKey } from '../../../client/client.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { RecentMap } from '../../../lib/recent-map.ts';
import { type Outgoing, type OutgoingOptions, outgoing } from '../../outgoing/outgoing.ts';
import { runCheck } from '../../probe/check.ts';
import type { Observation } from '../decide.ts';
import { judgeErrorRate, type Traffic, trafficBetween } from './error-rate.ts';
import { checkQuery } from './prometheus.ts';
import { type Counters, readProxyCounters } from './proxy-counters.ts';

export type GateOptions = Pick<OutgoingOptions, 'allowed' | 'useClusterIps'>;

export class GateChecker {
  readonly #options: GateOptions;
  /** The last reading for each job. After a restart, the first check only takes a new reading. */
  readonly #readings = new RecentMap<string | undefined, { generation: number; counters: Counters }>(1000);

  constructor(options: GateOptions) {
    this.#options = options;
  }

  /** Returns one result for each gate. */
  check(release: ReleaseStatus, observed: Observation, context: ReconcileContext): Promise<GateStatus[]> {
    const { namespace = '' } = observed.job.metadata;
    const tasks = observed.canaries.map(({ task }) => task);
    const access = outgoing({ namespace, ...this.#options, preferredTasks: tasks }, context);
    let traffic: Promise<Traffic> | undefined;
    const checkGate = async (
      { errorRate, prometheus, probe = '' }: ReleaseGate,
      at: number,
    ): Promise<GateStatus> => {
      if (prometheus)
        return checkQuery(prometheus, namesOf(tasks), {
          outgoing: access,
          clock: context.clock,
          signal: context.signal,
        });
      if (!errorRate) return checkProbe({ namespace, name: probe }, access, context);
      traffic ??= this.#newTraffic(release, observed, context);
      return judgeErrorRate(errorRate, await traffic, release.gates?.[at]);
    };
    return Promise.all((observed.plan.gates ?? []).map(checkGate));
  }

  async #newTraffic(
    { generation }: ReleaseStatus,
    { job, canaries }: Observation,
    context: ReconcileContext,
  ): Promise<Traffic> {
    const { uid, namespace = '' } = job.metadata;
    const names = new Set(namesOf(canaries.map(({ task }) => task)));
    const { counters, problem } = await readProxyCounters({ namespace, names }, context);
    const last = this.#readings.get(uid);
    this.#readings.set(uid, { generation, counters });
    return {
      ...trafficBetween(last?.generation === generation ? last.counters : new Map(), counters),
      problem,
    };
  }
}

const namesOf = (tasks: readonly Task[]): string[] => tasks.map(({ metadata }) => metadata.name);

/** Runs the Probe's check, because its status can be a minute old and may describe the old version. */
async function checkProbe(
  key: ObjectKey,
  access: Outgoing,
  { cache, clock, signal }: ReconcileContext,
): Promise<GateStatus> {
  const probe = cache(Probe).get(key);
  const subject = `Probe ${JSON.stringify(key.name)}`;
  if (!probe) return { result: 'NoData', message: `${subject} not found` };
  const { isSuccess, message } = await runCheck(probe.spec, { outgoing: access, clock, signal });
  return isSuccess
    ? { result: 'Passed', message: `${subject} succeeded` }
    : { result: 'Failed', message: `${subject}: ${message}` };
}
