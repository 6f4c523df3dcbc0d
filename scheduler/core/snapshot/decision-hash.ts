/**
 * A rolling 32-bit FNV-1a hash of the scheduling decisions, in the order in which they were made. Two runs
 * with the same hash made the same decisions. The hash is a cheap way to verify that the scheduler is
 * deterministic, or to compare two builds on the same recorded input.
 */
export class DecisionHash {
  #state = 0x811c9dc5;

  /** Adds a decision to the hash. `node` is undefined if the task was unschedulable. */
  add(taskKey: string, node: string | undefined): void {
    const text = `${taskKey}>${node ?? ''}\n`;
    let state = this.#state;
    for (let at = 0; at < text.length; at++) state = Math.imul(state ^ text.charCodeAt(at), 0x01000193);
    this.#state = state >>> 0;
  }

  toString(): string {
    return this.#state.toString(16).padStart(8, '0');
  }
}
