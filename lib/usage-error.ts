/**
 * The error for invalid input from the user. When it is thrown, the CLI exits with code 2 and the dashboard
 * responds with HTTP 400.
 */

export class UsageError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'UsageError';
  }
}
