/** The JSON messages between an API server's primary process and its workers. */
import type { Status } from '../../meta/api-error.ts';
import type { Load } from './load.ts';
import type { PrimaryServices, SharedState } from './primary-services.ts';

/** The environment variable that makes a process a worker. It lists the descriptors of the listening sockets. */
export const socketsVariable = 'GANTRY_WORKER_SOCKETS';

/** A worker's call of one of the primary's services. Only a call with an `id` gets a reply. */
export interface ServiceCall {
  name: keyof PrimaryServices;
  args: unknown[];
  id?: number;
}

export type ToPrimary = { type: 'calls'; calls: ServiceCall[] } | { type: 'load'; load: Load };

export type ToWorker =
  | { type: 'state'; state: SharedState }
  | { type: 'reply'; id: number; result?: unknown; error?: Status }
  | { type: 'shed' | 'retire' };
