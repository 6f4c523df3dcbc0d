/** Advances every node of a maintenance round by one step. Pure functions. */
import type { ActiveNode, WaitingNode } from '../../../api/kinds/maintenance/node-maintenance.ts';
import { pendingNodes } from '../../../api/kinds/maintenance/round.ts';
import type { Node, NodeMaintenance, Task } from '../../../api/kinds/resources.ts';
import type { Write } from '../../../client/client.ts';
import {
  advanceNode,
  failed,
  hasStartedUpdate,
  type NodeState,
  retryNode,
  type StepResult,
} from './node-steps.ts';
import { type Quorums, quorumProblem } from './quorum.ts';
import { pauseOf, withSummary } from './status.ts';

type Status = NodeMaintenance['status'];

interface RoundInput {
  nodes: readonly Node[];
  /** The state of each node in `status.active`. The value is undefined if the Node was deleted. */
  states: ReadonlyMap<string, NodeState | undefined>;
  /** All NodeMaintenances, including this one. */
  all: readonly NodeMaintenance[];
  quorums: Quorums;
  nowMs: number;
}

export interface RoundDecision {
  status: Status;
  /** The writes that must be stored in one transaction with the status. */
  writes: Write[];
  /** The tasks that must leave each node. */
  evictions: Map<string, readonly Task[]>;
}

/** A pass stops advancing nodes after this many writes, because a transaction has at most 100. */
const enoughWrites = 80;

export function decideRound(stored: NodeMaintenance, input: RoundInput): RoundDecision {
  const maintenance = inCurrentRound(stored);
  const pass = new Pass(maintenance, input);
  const { active = [], deferred = [] } = maintenance.status;
  // Advance the nodes whose update has started first, so that a failure among them keeps the others from
  // starting.
  for (const entry of active.filter(hasStartedUpdate)) pass.advance(entry);
  for (const entry of active.filter((one) => !hasStartedUpdate(one))) pass.advance(entry);
  const pending = new Set(pendingNodes({ ...maintenance, status: pass.status }, input.nodes));
  const status = {
    ...pass.status,
    deferred: pass.stillNeeded([...deferred, ...active].filter(({ name }) => pending.has(name))),
  };
  return {
    status: withSummary({ ...maintenance, status }, pending, input.nowMs),
    writes: pass.writes,
    evictions: pass.evictions,
  };
}

/** Starts a new round once the nodes of the previous one have finished. */
function inCurrentRound(maintenance: NodeMaintenance): NodeMaintenance {
  const { spec, status } = maintenance;
  if (status.round === spec.round || status.active?.length) return maintenance;
  return { ...maintenance, status: { ...status, round: spec.round, updated: [], blocked: [] } };
}

class Pass {
  readonly status: Status & { active: ActiveNode[]; updated: string[] };
  readonly writes: Write[] = [];
  readonly evictions = new Map<string, readonly Task[]>();
  readonly #maintenance: NodeMaintenance;
  readonly #input: RoundInput;
  /** The nodes that this or another maintenance is working on, and may therefore take down. */
  readonly #busy: Set<string>;
  readonly #retries: boolean;
  #isPaused: boolean;

  constructor(maintenance: NodeMaintenance, input: RoundInput) {
    const { spec, status } = maintenance;
    const isPaused = pauseOf(maintenance, input.nowMs) !== undefined;
    const hasFailed = (status.active ?? []).some(({ failure }) => failure);
    const entries = input.all.flatMap((other) => other.status.active ?? []);
    this.#maintenance = maintenance;
    this.#input = input;
    this.#busy = new Set(entries.filter(({ step }) => step !== 'Selected').map(({ name }) => name));
    this.#retries = !isPaused && spec.retry > (status.retry ?? 0);
    this.#isPaused = isPaused || hasFailed || status.round !== spec.round;
    // While the maintenance is paused, a requested retry of a failed node stays pending. Otherwise mark the
    // request as handled now, so that it cannot apply to a later failure.
    const retry = isPaused && hasFailed ? (status.retry ?? 0) : spec.retry;
    this.status = { ...status, retry, active: [], updated: [...(status.updated ?? [])] };
  }

  advance(entry: ActiveNode): void {
    const { next, writes = [], evict } = this.#step(entry);
    this.writes.push(...writes);
    if (next === 'updated') this.#recordUpdate(entry);
    if (typeof next === 'string') return;
    this.status.active.push(next);
    this.#busy.add(next.name);
    if (next.failure) this.#isPaused = true;
    else if (evict) this.evictions.set(next.name, evict);
  }

  /** Returns the nodes that must keep running for the quorum of etcd or of shared storage. */
  stillNeeded(nodes: readonly { name: string }[]): WaitingNode[] {
    return nodes.flatMap(({ name }) => {
      const message = quorumProblem(name, this.#input.quorums, this.#busy);
      return message === undefined ? [] : [{ name, message }];
    });
  }

  #step(entry: ActiveNode): StepResult {
    const { states, quorums, nowMs } = this.#input;
    if (this.writes.length >= enoughWrites || (entry.failure && !this.#retries)) return { next: entry };
    const state = states.get(entry.name);
    // A node pool deletes a node that does not come back. The update may have broken the node, so count the
    // deletion as a failure.
    if (!state && hasStartedUpdate(entry) && !entry.failure)
      return failed(entry, 'NodeDeleted', 'the node was deleted during its maintenance');
    if (!state) return { next: 'released' };
    return (entry.failure ? retryNode : advanceNode)(entry, {
      ...state,
      maintenance: this.#maintenance,
      isPaused: this.#isPaused,
      quorumProblem: quorumProblem(entry.name, quorums, this.#busy),
      nowMs,
    });
  }

  #recordUpdate({ name, startTime }: ActiveNode): void {
    const { updated, secondsPerNode: mean = 0 } = this.status;
    const seconds = Math.max(0, this.#input.nowMs - Date.parse(startTime)) / 1000;
    updated.push(name);
    this.status.secondsPerNode = Math.round(mean + (seconds - mean) / updated.length);
  }
}
