/**
 * Decides whether to add or remove nodes in each node group after a `scheduleOnce` call. The decision depends
 * on the group's idle nodes, the capacity that unschedulable tasks need, and the cooldown since the last
 * scaling.
 */
import { resourceAmounts } from '../../api/meta/quantity.ts';
import type { Offer } from '../../client/framework/offer.ts';
import { PlacementSimulation } from '../cluster-autoscaler/placement-simulation.ts';
import { planScaleUp } from '../cluster-autoscaler/scale-up.ts';
import type { ClusterState } from '../cluster-state.ts';
import type { Profile } from '../core/profile.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import { cooldownMs, decideGroup, isOfGroup, type NodeGroup, type ScalingDecision } from './node-groups.ts';
import { factsOfMachine, type OfferedNodes, portCount } from './offered-nodes.ts';

export interface ScalingOptions {
  groups: readonly NodeGroup[];
  state: ClusterState;
  nodes: OfferedNodes;
  profile: Profile;
}

export class Scaling {
  readonly #options: ScalingOptions;
  /** The time at which each group's cooldown expires, by group name. */
  readonly #coolUntilMs = new Map<string, number>();
  /**
   * The unschedulable tasks that have already triggered a scale-up, by task UID. Each value is the time until
   * which the task cannot trigger another scale-up.
   */
  readonly #providedMs = new Map<string, number>();
  #trial: PlacementSimulation | undefined;

  constructor(options: ScalingOptions) {
    this.#options = options;
  }

  /**
   * Decides which node groups to grow or shrink, given the tasks that could not be placed (`refused`).
   *
   * The scheduler may still have Mesos-style resource offers from the nodes that it chooses to remove. It
   * will not use those offers, so it returns them along with the decisions, for the caller to decline.
   */
  decide(
    refused: readonly SchedulingTask[],
    nowMs: number,
  ): { decisions: ScalingDecision[]; leaving: Offer[] } {
    const { groups, nodes } = this.#options;
    for (const [uid, untilMs] of this.#providedMs) if (untilMs <= nowMs) this.#providedMs.delete(uid);
    if (groups.length > 0) nodes.settle(nowMs);
    const decisions = groups.flatMap((group) => this.#decideOne(group, refused, nowMs) ?? []);
    const leaving = decisions.flatMap(({ group, remove }) =>
      remove.flatMap((name) => nodes.markForRemoval(name, nowMs, this.#coolUntilMs.get(group) ?? nowMs)),
    );
    return { decisions, leaving };
  }

  #decideOne(
    group: NodeGroup,
    refused: readonly SchedulingTask[],
    nowMs: number,
  ): ScalingDecision | undefined {
    const members = [...this.#options.nodes.all()].filter(
      (node) =>
        isOfGroup(group, node) &&
        node.leavingMs <= nowMs &&
        (node.running.size > 0 || node.offeredMs !== undefined),
    );
    const size = members.length;
    const shortfall = this.#shortfall(group, refused, size, nowMs);
    const idle = members.filter(({ running }) => running.size === 0);
    const isCoolingDown = nowMs < (this.#coolUntilMs.get(group.name) ?? Number.NEGATIVE_INFINITY);
    const decision = decideGroup(group, { size, idle, shortfall, isCoolingDown });
    if (decision) this.#coolUntilMs.set(group.name, nowMs + cooldownMs(group));
    return decision;
  }

  /**
   * Returns how many nodes to add to the node group so that the unschedulable tasks fit. If several groups
   * could run a task, only the first of them grows for that task.
   */
  #shortfall(group: NodeGroup, refused: readonly SchedulingTask[], size: number, nowMs: number): number {
    const { resources, labels, name, maxSize = Number.POSITIVE_INFINITY } = group;
    const waiting = refused.filter(({ uid }) => !this.#providedMs.has(uid));
    if (!resources || waiting.length === 0) return 0;
    const { state, profile } = this.#options;
    const offered = { [portCount]: Number.POSITIVE_INFINITY, ...resourceAmounts(resources) };
    const facts = factsOfMachine('', labels, offered);
    const supply = { pool: name, machine: facts, cost: 1, atMost: Math.min(waiting.length, maxSize - size) };
    this.#trial ??= new PlacementSimulation(state, profile);
    const growth = planScaleUp(this.#trial, this.#trial.place(waiting), [supply]);
    for (const [uid, node] of this.#trial.places)
      if (growth.machines.has(node)) this.#providedMs.set(uid, nowMs + cooldownMs(group));
    this.#trial.takeBack();
    for (const machine of growth.machines.keys()) state.removeNode(machine);
    return growth.machines.size;
  }
}
