/**
 * A custom scheduler that runs alongside the default one. It places tasks with `schedulerName: airy` on the
 * node with the most free memory. Concurrent schedulers are safe, because the API server binds a task only if
 * it still fits.
 */
import { controller, Node, Task } from '../../client/index.ts';
import { offersOf, taskScheduler } from '../../scheduler/library/index.ts';

const retry = { requeueAfterMs: 5000 };

export const airyScheduler = controller(Task)
  .reads(Node)
  .reconcile(async ({ metadata, spec }, { cache, client }) => {
    if (spec.schedulerName !== 'airy' || spec.nodeName || metadata.deletionTimestamp) return undefined;
    const { name, namespace = 'default', uid = '' } = metadata;
    const requests = spec.containers[0]?.resources.requests ?? {};
    const offers = offersOf(cache(Node).list(), cache(Task).list());
    const { assignments } = taskScheduler({ fitness: { spread: ['memory'] } }).scheduleOnce(
      [{ id: uid, requests }],
      offers,
    );
    const node = assignments[0]?.node;
    if (!node) return retry;
    const [refusal] = await client.commit({ mode: 'Incremental', binds: [{ namespace, name, uid, node }] });
    return refusal && retry;
  });
