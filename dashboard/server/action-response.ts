/**
 * The response to `POST /actions`: lines of plain text, sent as the action produces them.
 *
 * The HTTP status is not sent until the action ends or first reports progress. An earlier failure therefore
 * gets a 4xx or 5xx response. The only action that reports progress is a node drain. If a drain fails after
 * reporting progress, the last line of the response starts with `error: `.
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
        // Write an `error:` line and also reject. If the HTTP response has already begun, the browser sees
        // the line. Otherwise the rejection becomes an HTTP error response.
        write(`error: ${message}`);
        reject(new ApiError(reason, [message, ...warnings].join('\n'), details, error));
      })
      .finally(() => body.end());
  });
  return body;
}
