/** The worker thread of `gantry-ingress` that verifies passwords, one message at a time (see password-thread.ts). */
import { parentPort } from 'node:worker_threads';
import { matchesHash } from './password-hash.ts';

parentPort?.on('message', ([password, hash]: [string, string]) =>
  parentPort?.postMessage(matchesHash(password, hash)),
);
