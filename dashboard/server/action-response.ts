/**
 * The response to `POST /actions`, which performs an action such as a node drain. The response consists of
 * lines of plain text, which are sent as the action produces them.
 *
 * The HTTP status is not sent until the action finishes or first reports progress. If the action fails before
 * reporting progress, the status is therefore 4xx or 5xx. Only a node drain reports progress. If a drain
 * fails after reporting progress, the last line of the response starts with `error: `.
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
