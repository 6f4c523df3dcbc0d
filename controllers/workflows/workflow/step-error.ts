/** An error that fails a step, because trying again cannot help. `reason` is one CamelCase word. */
export class StepError extends Error {
  override name = 'StepError';
  readonly reason: string;

  constructor(reason: string, message: string) {
    super(message);
    this.reason = reason;
  }
}
