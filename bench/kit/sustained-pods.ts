/** Creates Pods without a pause, and waits for the work that they cause. */
import { Event, Pod } from '../../api/kinds/resources.ts';
import { collectionPath } from '../../client/resource-path.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { allBound, inFlight } from './bound-tasks.ts';
import type { RunningSystem } from './installed-systems.ts';
import { currentVersion, podOf } from './pod-rounds.ts';
import { requestRate } from './raw-load.ts';
import type { Round } from './workload-lifecycles.ts';

export async function runPods(
  { client, config }: RunningSystem,
  { namespace, count }: Round,
  connections: number = inFlight,
): Promise<void> {
  const path = collectionPath(Pod, namespace);
  const resourceVersion = await currentVersion(client, path);
  await Promise.all([
    allBound(client, { path, app: namespace, count, resourceVersion }),
    requestRate({
      servers: [config],
      connections,
      count,
      request: (index) => ({ path, body: podOf(namespace, index) }),
    }),
  ]);
}

/** Waits until no more Events are written, so that this deferred work is counted too. */
export async function untilIdle({ client }: RunningSystem): Promise<void> {
  for (let isBusy = true; isBusy; await sleep(systemClock, isBusy ? 2000 : 0)) {
    const resourceVersion = await currentVersion(client, collectionPath(Event, 'kube-public'));
    isBusy = false;
    for await (const { type } of client.watch(Event, {
      resourceVersion,
      signal: AbortSignal.timeout(1500),
    })) {
      isBusy = type === 'ADDED';
      if (isBusy) break;
    }
  }
}
