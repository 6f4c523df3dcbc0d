/**
 * The response to `POST /actions`, which performs an action such as a node drain. The action's output is
 * streamed as lines of plain text.
 *
 * The HTTP status is sent when the action finishes or first reports progress. Only a node drain and the
 * rollback of an application report progress. A failure is reported in one of two ways:
 * - Before any progress, the status is 4xx or 5xx.
 * - After progress, the status has already been sent, so the last line of the response starts with `error: `.
 */
import { PassThrough, type Readable } from 'node:stream';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import type { ActionObserver } from './actions.ts';

/**
 * Runs the action and returns its output as a stream of lines. Rejects if the action fails before it reports
 * progress. Destroying the returned stream does not stop the action.
 */
export async function actionResponse(run: (observer: ActionObserver) => Promise<string>): Promise<Readable> {
  const body = new PassThrough();
  const write = (line: string): void => {
    if (!body.destroyed) body.write(`${line}\n`);
  };
  await new Promise<void>((begin, reject) => {
    const warnings: string[] = [];
    const observer: ActionObserver = {
      onProgress(line) {
        write(line);
        begin();
      },
      onWarning(line) {
        write(line);
        warnings.push(line);
      },
    };
    void run(observer)
      .then(observer.onProgress, (error: unknown) => {
        const { reason, message, details } = asApiError(error);
        // Report the failure in two ways: write an `error:` line to the response body, and reject the
        // promise. If the HTTP response has already begun, the browser sees the line. Otherwise the rejection
        // becomes an HTTP error response.
        write(`error: ${message}`);
        reject(new ApiError(reason, [message, ...warnings].join('\n'), details, error));
      })
      .finally(() => body.end());
  });
  return body;
}
