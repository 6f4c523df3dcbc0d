/**
 * Tracks the host ports in use on each node, as part of the scheduler's node table. A port that is bound to
 * one address is still free on the node's other addresses. A port that is bound to all addresses is not free
 * on any address.
 */
import { withoutAddress } from '../../../api/kinds/tasks/task-request.ts';
import { HolderTable } from './holder-table.ts';

export class PortTable {
  /**
   * The host ports in use, keyed by host IP and port. A request for a specific host IP is checked here,
   * because it conflicts only with the same port on that IP or on all IPs.
   *
   * A request without a host IP conflicts with the same port on any IP. It is checked against the second
   * table below, which is keyed by port alone.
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

  /**
   * Yields the index of each node on which this host port is unavailable, because a task there uses the same
   * port on an overlapping host IP. A port without a host IP overlaps with all IPs.
   */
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
