/**
 * Runs the volume moves of a drain, a few at a time. A move evicts its own tasks. If it fails, the drain reports
 * that and evicts them like any other task, so they wait for the node to return. If the node will not return,
 * the drain stops instead.
 */
import type { Task, VolumeMove } from '../../api/kinds/resources.ts';
import { isMoveFinished, usersOf } from '../../api/kinds/storage/move-rules.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { controllerOf, splitKey } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { PlannedMove } from '../plan/volume-moves.ts';
import { activeMove, createMove, deleteMove, refreshMove } from '../volumes/move.ts';

export interface MoveEvent {
  type: 'moving' | 'moved' | 'notMoved';
  claims: readonly string[];
  message: string;
}

interface MoveContext {
  client: Client;
  clock: Clock;
  onEvent: (event: MoveEvent) => void;
}

interface OpenMove {
  claims: readonly string[];
  node: string;
  move?: VolumeMove;
  /** Whether this drain created the move, and so deletes it. */
  isOwn?: boolean;
  reportedMs: number;
}

/** More moves at once would compete for the node's disk, and lengthen each other's downtime. */
const movesAtOnce = 2;
const reportMs = 10_000;

/**
 * When to abort a drain: `failed` if a volume move fails, and `unmoved` if any volume stays on the node, for example
 * because no other node has room. If unset, the drain continues in both cases.
 */
export type StopRule = 'failed' | 'unmoved' | undefined;

export class DrainMoves {
  readonly #context: MoveContext;
  readonly #open: Set<OpenMove>;
  readonly #stopsIf: StopRule;
  readonly #unmoved: string[];
  readonly #failed: string[] = [];

  constructor(context: MoveContext, planned: readonly PlannedMove[], stopsIf: StopRule) {
    this.#context = context;
    this.#stopsIf = stopsIf;
    this.#unmoved = planned.flatMap(({ claims, node }) => (node === undefined ? claims : []));
    const reportedMs = context.clock.monotonicMs();
    this.#open = new Set(
      planned.flatMap(({ claims, node }) => (node === undefined ? [] : [{ claims, node, reportedMs }])),
    );
  }

  /** The claims whose moves have not ended. */
  get claims(): string[] {
    return [...this.#open].flatMap(({ claims }) => claims);
  }

  /** The claims whose failure to move aborts the drain. If there are any, the drain only waits for running moves. */
  get failedClaims(): readonly string[] {
    if (this.#stopsIf === undefined) return [];
    return this.#stopsIf === 'failed' ? this.#failed : this.#unmoved;
  }

  /** Returns whether a move will evict the task. A move never evicts a task without a controller; the drain does. */
  willEvict(task: Task): boolean {
    return controllerOf(task) !== undefined && usersOf(this.claims, [task]).length > 0;
  }

  /** Follows the running moves and starts the next ones. `tasks` are those that remain on the node. */
  async advance(tasks: readonly Task[]): Promise<void> {
    for (const open of this.#open) if (open.move) await this.#follow(open, open.move);
    for (const open of this.#open) {
      const busy = [...this.#open].filter(({ move }) => move && move.status.phase !== 'Starting');
      const isBlocked = usersOf(open.claims, tasks).some((task) => !controllerOf(task));
      if (open.move) continue;
      if (this.failedClaims.length > 0) this.#open.delete(open);
      else if (!isBlocked && busy.length < movesAtOnce) await this.#start(open);
    }
  }

  /** Abandons the unfinished moves. A move whose tasks are already starting on the target node counts as done. */
  async cancel(why: string): Promise<void> {
    for (const open of this.#open) {
      const isMoved = open.move?.status.phase === 'Starting';
      await this.#close(open, isMoved ? 'moved' : 'notMoved', isMoved ? `moved to node ${open.node}` : why);
    }
  }

  async #start(open: OpenMove): Promise<void> {
    const { client } = this.#context;
    const { namespace = '', name: claim } = splitKey(open.claims[0] ?? '');
    try {
      const active = await activeMove(client, namespace, open.claims);
      open.move = active ?? (await createMove(client, { namespace, claim, node: open.node }));
      open.isOwn = !active;
    } catch (error) {
      // An older API server does not serve VolumeMoves.
      if (!hasReason(error, 'Forbidden', 'NotFound')) throw error;
      await this.#close(open, 'notMoved', messageOf(error));
    }
  }

  async #follow(open: OpenMove, known: VolumeMove): Promise<void> {
    const { client, clock, onEvent } = this.#context;
    open.move = await refreshMove(client, known);
    const { phase, message = '' } = open.move.status;
    if (phase === 'Failed') this.#failed.push(...open.claims);
    if (isMoveFinished(open.move))
      return this.#close(open, phase === 'Failed' ? 'notMoved' : 'moved', message);
    if (clock.monotonicMs() - open.reportedMs < reportMs) return;
    open.reportedMs = clock.monotonicMs();
    onEvent({ type: 'moving', claims: open.claims, message });
  }

  async #close(open: OpenMove, type: MoveEvent['type'], message: string): Promise<void> {
    this.#open.delete(open);
    if (type === 'notMoved') this.#unmoved.push(...open.claims);
    this.#context.onEvent({ type, claims: open.claims, message });
    if (open.move && open.isOwn) await deleteMove(this.#context.client, open.move);
  }
}
