/** Tracks which mutating policies or webhooks with `reinvocationPolicy: IfNeeded` must run in the second round. */
export class Reinvocation<Key> {
  readonly #invoked = new Set<Key>();
  readonly #due = new Set<Key>();

  /** Notes that a policy or webhook has run, and must run again if the object changes afterwards. */
  add(key: Key): void {
    this.#invoked.add(key);
  }

  noteChange(): void {
    for (const key of this.#invoked) this.#due.add(key);
  }

  isDue(key: Key): boolean {
    return this.#due.has(key);
  }

  get isNeeded(): boolean {
    return this.#due.size > 0;
  }
}
