/**
 * Registers the Node with the API server and keeps its status up to date. Liveness is reported separately,
 * and more cheaply, through the Lease (node-lease.ts).
 *
 * Invariant: a deleted Node is not registered again until its agent restarts or a user recreates the object.
 */
import { isDeepStrictEqual } from 'node:util';
import { featureAnnotations } from '../../api/kinds/nodes/agent-features.ts';
import { gpusHealthyCondition } from '../../api/kinds/nodes/gpus.ts';
import { Node } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import type { Client } from '../../client/client.ts';
import type { EventRecorder, Happening } from '../../client/event-recorder.ts';
import { Informer } from '../../client/informer.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import {
  changedGpuLabels,
  changedStatus,
  missingNodeFields,
  type NodeIdentity,
  type NodeState,
  nodeLabels,
  nodeSpec,
  nodeStatus,
} from './node-status.ts';

export interface RegistrationOptions {
  client: Client;
  identity: NodeIdentity;
  /** Returns the node's current state. Called for every status update. */
  observe: () => Promise<NodeState>;
  events?: Pick<EventRecorder, 'record'>;
  logger: Logger;
  clock?: Clock;
}

const statusIntervalMs = 10_000;
/** How often the agent repeats its warning that its Node object has been deleted. */
const outIntervalMs = 600_000;

export class Registration {
  readonly #options: RegistrationOptions;
  readonly #clock: Clock;
  readonly #node: Informer<Node>;
  readonly #status: Loop;
  #isDeleted = false;
  /** The message of the latest event about GPUs. The cached Node may not have it yet. */
  #gpuMessage: string | undefined;
  /** The Forbidden errors that have been logged, so that each is logged only once. */
  readonly #refusals = new Set<string>();

  constructor(options: RegistrationOptions) {
    this.#clock = options.clock ?? systemClock;
    this.#options = { ...options, identity: { ...options.identity, startedMs: this.#clock.now() } };
    const { client, identity, logger } = options;
    this.#node = new Informer({
      client,
      resource: Node,
      scope: { fieldSelector: `metadata.name=${identity.name}` },
      clock: this.#clock,
      logger,
    });
    this.#status = new Loop({
      name: 'node-status',
      step: () => this.#update(),
      intervalMs: statusIntervalMs,
      backoff: { baseMs: 200, maxMs: 2000 },
      clock: this.#clock,
      logger,
    });
  }

  start(): void {
    let isFromRestore = false;
    // A Node object can disappear because the cluster was restored from an older backup. In that case the
    // Node was not deleted on purpose, so the agent registers it again.
    this.#node.onList((isRestored) => {
      isFromRestore = isRestored;
      queueMicrotask(() => {
        isFromRestore = false;
      });
    });
    this.#node.onChange(({ type }) => {
      this.#isDeleted = type === 'deleted' && !isFromRestore;
      this.#status.wake();
    });
    this.#node.start();
    void this.#node.whenSynced().then(() => this.#status.start());
  }

  async stop(): Promise<void> {
    await Promise.all([this.#node.stop(), this.#status.stop()]);
  }

  /** Triggers a status update, for example after the node's images have changed. */
  wake(): void {
    this.#status.wake();
  }

  /** Records an event about the node. Before the node is registered, the event refers to it by name alone. */
  recordEvent(event: Happening): void {
    const { name } = this.#options.identity;
    const node = this.#node.cache.get(name) ?? {
      apiVersion: Node.apiVersion,
      kind: Node.kind,
      metadata: { name },
    };
    this.#options.events?.record(node, event);
  }

  async #update(): Promise<number | undefined> {
    const { client, identity, observe, logger } = this.#options;
    if (this.#isDeleted) {
      logger.warn({ node: identity.name }, 'the node was deleted; restart this agent to register it again');
      return outIntervalMs;
    }
    const node = this.#node.cache.get(identity.name) ?? (await this.#register());
    const state = await observe();
    // Update the labels before the status, so that no task is scheduled onto a GPU because of outdated GPU labels.
    await this.#mark(node, state);
    const changes = changedStatus(node.status, nodeStatus(identity, state, node.status, this.#clock.now()));
    if (!changes) return undefined;
    const patch = { type: 'merge' as const, body: { status: changes } };
    await client.patch(Node, { name: identity.name }, patch, { subresource: 'status' });
    this.#recordGpuEvent(node, state);
    return undefined;
  }

  /** Records an event when the node finds GPUs, and when their health changes. */
  #recordGpuEvent(node: Node, { conditions }: NodeState): void {
    const before = conditionOf(node.status.conditions, gpusHealthyCondition);
    const {
      status,
      reason = '',
      message = '',
    } = conditions.find(({ type }) => type === gpusHealthyCondition) ?? {};
    if (status === undefined || message === (this.#gpuMessage ?? before?.message)) return;
    this.#gpuMessage = message;
    this.#options.events?.record(node, { type: status === 'True' ? 'Normal' : 'Warning', reason, message });
  }

  /**
   * Adds what the Node object lacks: the agent's labels, its task CIDR, and the taint of a node that runs
   * tasks without containers. As in Kubernetes, an agent may set most labels only when it creates its Node,
   * so an administrator's later edits stay. The parts are patched separately, so that a forbidden
   * label blocks neither the taint nor the GPU labels.
   */
  async #mark(node: Node, state: NodeState): Promise<void> {
    const { client, identity, logger } = this.#options;
    const parts = Object.entries(missingNodeFields(node, identity) ?? {});
    parts.push(['metadata', { labels: changedGpuLabels(node, identity, state) }]);
    const annotations = featureAnnotations(identity.nodeInfo.kubeletVersion, node);
    if (annotations) parts.push(['metadata', { annotations }]);
    for (const [key, value] of Object.entries(state.annotations ?? {}))
      if (node.metadata.annotations?.[key] !== value)
        parts.push(['metadata', { annotations: { [key]: value } }]);
    for (const [part, fields] of parts) {
      if (isDeepStrictEqual(fields, {}) || isDeepStrictEqual(fields, { labels: {} })) continue;
      try {
        await client.patch(Node, { name: identity.name }, { type: 'merge', body: { [part]: fields } });
      } catch (error) {
        if (!hasReason(error, 'Forbidden')) throw error;
        const problem = messageOf(error);
        if (this.#refusals.has(problem)) continue;
        this.#refusals.add(problem);
        logger.warn(
          { node: identity.name, err: error },
          "cannot apply the agent's settings to its existing Node; an administrator can set labels with 'gantry label'",
        );
      }
    }
  }

  async #register(): Promise<Node> {
    const { client, identity, logger } = this.#options;
    const annotations = featureAnnotations(identity.nodeInfo.kubeletVersion);
    const metadata = {
      name: identity.name,
      labels: nodeLabels(identity),
      ...(annotations && { annotations }),
    };
    try {
      const node = await client.create(Node, { metadata, spec: nodeSpec(identity) });
      logger.info({ node: identity.name }, 'registered the node');
      return node;
    } catch (error) {
      if (!hasReason(error, 'AlreadyExists')) throw error;
      return client.get(Node, { name: identity.name });
    }
  }
}
