/**
 * The node lifecycle controller. It evaluates all nodes together once per second, because evicting one node's
 * tasks depends on the health of the other nodes. Its state is held only in memory, so a new leader gives
 * every node a full grace period.
 */

import { nodeLeaseNamespace } from '../../../api/kinds/names.ts';
import { Lease, Node, Task } from '../../../api/kinds/resources.ts';
import { nodeIndex, nodeIndexKeys } from '../../../api/kinds/tasks/tasks-by-node.ts';
import type { Client } from '../../../client/client.ts';
import type { Informers } from '../../../client/controller.ts';
import type { EventRecorder } from '../../../client/event-recorder.ts';
import type { Informer } from '../../../client/informer.ts';
import { countBy } from '../../../client/object-cache.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { actOnNode } from './act.ts';
import { type ClusterView, decideNodes, type LifecycleState, type NodeAction } from './decide.ts';
import { defaultRates, type EvictionRates } from './zones.ts';

export interface NodeLifecycleOptions {
  client: Client;
  informers: Informers;
  events: EventRecorder;
  clock: Clock;
  logger: Logger;
  rates?: EvictionRates;
}

const intervalMs = 1_000;
const writesAtOnce = 16;

export class NodeLifecycle {
  readonly #options: NodeLifecycleOptions;
  readonly #loop: Loop;
  readonly #tasks: ClusterView['tasks'];
  #memory: LifecycleState | undefined;

  constructor(options: NodeLifecycleOptions) {
    this.#options = options;
    const { clock, logger } = options;
    this.#loop = new Loop({
      name: 'node-lifecycle',
      isAligned: true,
      step: (signal) => this.#step(signal),
      intervalMs,
      backoff: { baseMs: intervalMs, maxMs: 5 * intervalMs },
      clock,
      logger,
    });
    // Request the informers now, so that the controller runtime starts them.
    for (const resource of [Node, Lease, Task]) options.informers.informer<Node | Lease | Task>(resource);
    this.#tasks = tasksByNode(options.informers.informer(Task));
  }

  /**
   * Starts the loop after the caches have synced. With an empty cache, every node would appear to be deleted.
   */
  async start(): Promise<void> {
    const { informers } = this.#options;
    await Promise.all([
      informers.informer(Node).whenSynced(),
      informers.informer(Lease).whenSynced(),
      informers.informer(Task).whenSynced(),
    ]);
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #step(signal: AbortSignal): Promise<void> {
    const { actions, memory } = decideNodes(this.#view(), this.#memory, this.#options.rates ?? defaultRates);
    this.#memory = memory;
    // Run the batches of actions in order. Actions on a node are listed before actions on its tasks. The aim
    // is to mark a node as unreachable before its tasks are replaced, so that no replacement is bound to it.
    for (const batch of batches(actions)) {
      if (signal.aborted) return;
      await Promise.all(batch.map((action) => this.#act(action)));
    }
    // `awakeAtMs` records when the controller was last active. The controller treats a long gap since then as
    // a sign that its process was paused. Update the timestamp after running the node actions, so that slow
    // actions are not mistaken for a pause.
    this.#memory = { ...memory, awakeAtMs: this.#options.clock.monotonicMs() };
  }

  /**
   * Runs one action and logs any error, so that a failure does not block other actions or the next iteration.
   */
  async #act(action: NodeAction): Promise<void> {
    try {
      await actOnNode(action, this.#options);
    } catch (error) {
      this.#options.logger.warn(
        { err: error, action: action.type },
        'the node lifecycle controller failed to update a node or one of its tasks; continuing with its other updates',
      );
    }
  }

  #view(): ClusterView {
    const { informers, clock } = this.#options;
    const leases = informers.informer(Lease).cache.list(nodeLeaseNamespace);
    return {
      nodes: informers.informer(Node).cache.list(),
      leases: new Map(leases.map((lease) => [lease.metadata.name, lease])),
      tasks: this.#tasks,
      nowMs: clock.monotonicMs(),
    };
  }
}

/** Returns a view that follows the informer, so that no iteration has to read all tasks. */
function tasksByNode(tasks: Informer<Task>): ClusterView['tasks'] {
  const nodes = new Set<string>();
  tasks.addIndex(nodeIndex, nodeIndexKeys);
  tasks.onChange(({ object: { spec } }) => {
    if (spec.nodeName === undefined) return;
    if (countBy(tasks.cache, nodeIndex, spec.nodeName) > 0) nodes.add(spec.nodeName);
    else nodes.delete(spec.nodeName);
  });
  return { keys: () => nodes, get: (node) => tasks.cache.by(nodeIndex, node) };
}

function batches(actions: readonly NodeAction[]): NodeAction[][] {
  const result: NodeAction[][] = [];
  for (let from = 0; from < actions.length; from += writesAtOnce) {
    result.push(actions.slice(from, from + writesAtOnce));
  }
  return result;
}
