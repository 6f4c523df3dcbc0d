/**
 * Chooses the target node of each VolumeMove, and keeps its condition TasksFit current until the move stops its
 * tasks. The move controller cannot do this itself, because only the scheduler knows all of a task's constraints.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  type Resource,
  StorageClass,
  Task,
  VolumeMove,
} from '../api/kinds/resources.ts';
import { claimKeysOfMove, tasksFitCondition } from '../api/kinds/storage/move-rules.ts';
import { undefinedIf } from '../api/meta/api-error.ts';
import { withCondition } from '../api/meta/conditions.ts';
import type { KubeObject } from '../api/meta/object-meta.ts';
import type { Informer } from '../client/informer.ts';
import { Loop } from '../lib/loop.ts';
import type { AutoscalerLoopOptions } from './cluster-autoscaler/autoscaler-loop.ts';
import { type MovePlacement, planMoves, type WantedMove } from './what-if/plan-moves.ts';

export interface MovePlacerOptions
  extends Pick<AutoscalerLoopOptions, 'client' | 'informers' | 'profile' | 'clock' | 'random' | 'logger'> {
  moves: Informer<VolumeMove>;
}

const recheckMs = 2000;
const idleMs = 60_000;
/** The maximum fraction of the scheduler's time that is spent on simulating moves. */
const maxTimeShare = 0.05;

const needsNode = ({ status }: VolumeMove): boolean =>
  status.phase === 'Pending' && status.claims !== undefined && status.targetNode === undefined;
const hasNode = ({ status }: VolumeMove): boolean =>
  ['Pending', 'Copying', 'Stopping'].includes(status.phase) && status.targetNode !== undefined;

export class MovePlacer {
  readonly #options: MovePlacerOptions;
  readonly #loop: Loop;
  #isIdle = false;
  #leave: (() => void) | undefined;

  constructor(options: MovePlacerOptions) {
    const { clock, random, logger } = options;
    this.#options = options;
    const step = () => this.#place();
    this.#loop = new Loop({ name: 'volume-moves', step, intervalMs: recheckMs, clock, random, logger });
  }

  start(): void {
    this.#leave = this.#options.moves.onChange(({ object }) => {
      if (needsNode(object) || (this.#isIdle && hasNode(object))) this.#loop.wake();
    });
    this.#loop.start();
  }

  async stop(): Promise<void> {
    this.#leave?.();
    await this.#loop.stop();
  }

  async #place(): Promise<number> {
    const { moves: informer, profile, clock } = this.#options;
    const all = informer.cache.list();
    // Moves that have a node come first, so that a new move cannot take the capacity that they count on.
    const moves = [...all.filter(hasNode), ...all.filter(needsNode)];
    this.#isIdle = moves.length === 0;
    if (this.#isIdle) return idleMs;
    const startMs = clock.monotonicMs();
    const claims = {
      claims: this.#list(PersistentVolumeClaim),
      volumes: this.#list(PersistentVolume),
      classes: this.#list(StorageClass),
    };
    const objects = { nodes: this.#list(Node), tasks: this.#list(Task), namespaces: this.#list(Namespace) };
    const { placements } = planMoves({ ...objects, claims, profile }, moves.map(wantedMove));
    const tookMs = clock.monotonicMs() - startMs;
    await Promise.all(moves.map((move, index) => this.#report(move, placements[index]!)));
    return Math.max(recheckMs, tookMs / maxTimeShare);
  }

  #list<T extends KubeObject>({ kind }: Resource<T>): T[] {
    return (this.#options.informers.find(({ resource }) => resource.kind === kind)?.cache.list() ??
      []) as T[];
  }

  async #report(move: VolumeMove, placement: MovePlacement): Promise<void> {
    const { client, clock } = this.#options;
    if (move.status.phase === 'Stopping') return;
    const fit =
      placement.node === undefined
        ? ({ status: 'False', reason: 'Unschedulable', message: placement.why } as const)
        : ({ status: 'True' } as const);
    const conditions = withCondition(
      move.status.conditions,
      { type: tasksFitCondition, ...fit },
      clock.now(),
    );
    const target = placement.node === undefined ? {} : { targetNode: placement.node };
    const status = { ...move.status, ...target, conditions };
    if (isDeepStrictEqual(status, move.status)) return;
    await client.updateStatus(VolumeMove, { ...move, status }).catch(undefinedIf('Conflict', 'NotFound'));
  }
}

function wantedMove(move: VolumeMove): WantedMove {
  const { targetNode, sourceNode = '' } = move.status;
  return {
    claims: claimKeysOfMove(move),
    node: targetNode ?? move.spec.nodeName,
    avoid: [sourceNode],
    hasVolumes: targetNode !== undefined,
  };
}
