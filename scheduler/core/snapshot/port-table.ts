/**
 * Tracks the host ports in use on each node, as part of the scheduler's node table. A port that is bound to
 * one address is still free on the node's other addresses. A port that is bound to all addresses is not free
 * on any address.
 */
import { withoutAddress } from '../../../api/kinds/tasks/task-request.ts';
import { HolderTable } from './holder-table.ts';

export class PortTable {
  /**
   * Two indexes of the host ports in use. `#exact` is keyed by the port together with its host IP, if it has
   * one. `#anywhere` is keyed by the port alone.
   */
  readonly #exact = new HolderTable();
  readonly #anywhere = new HolderTable();

  take(port: string, slot: number): void {
    this.#exact.take(port, slot);
    this.#anywhere.take(withoutAddress(port), slot);
  }

  giveBack(port: string, slot: number): void {
    this.#exact.giveBack(port, slot);
    this.#anywhere.giveBack(withoutAddress(port), slot);
  }

  /** Yields the node table rows of the nodes on which this port, or a conflicting port, is in use. */
  *holders(port: string): Generator<number> {
    const onAll = withoutAddress(port);
    if (port === onAll) return yield* this.#anywhere.holders(port).counts.keys();
    yield* this.#exact.holders(port).counts.keys();
    yield* this.#exact.holders(onAll).counts.keys();
  }

  isTaken(port: string, slot: number): boolean {
    const onAll = withoutAddress(port);
    if (port === onAll) return this.#anywhere.holders(port).counts.has(slot);
    return this.#exact.holders(port).counts.has(slot) || this.#exact.holders(onAll).counts.has(slot);
  }
}
