/** The error for invalid input from the user. The CLI exits with code 2 on it, and the dashboard responds with 400. */

export class UsageError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'UsageError';
  }
}
