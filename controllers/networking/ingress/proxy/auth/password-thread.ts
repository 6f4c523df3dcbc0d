/** Verifies passwords on a worker thread, so that slow hashes do not delay route updates or other requests. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { VerifyPassword } from './password-checker.ts';

/**
 * `program` is the build of password-worker.ts. The thread starts on first use, and again after it has failed.
 * Calls of the returned function must not overlap.
 */
export function passwordThread(program: URL): VerifyPassword {
  let worker: Worker | undefined;
  return async (password, hash) => {
    worker ??= new Worker(program).on('error', () => {
      worker = undefined;
    });
    const thread = worker;
    const reply = once(thread, 'message');
    thread.postMessage([password, hash]);
    const [isMatch] = await reply;
    thread.unref();
    return isMatch === true;
  };
}
