/**
 * A component's heartbeat: a small file with a counter that the process increments while its event loop runs, so
 * that its supervisor can detect a hang (lib/progress-monitor.ts, design 0099). While the process traces its
 * work (work-tracer.ts), the file also names the work in progress.
 *
 * Invariant: a heartbeat that cannot be written is removed, so that a full disk never looks like a hang.
 */
import { openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { tryOrUndefined } from './errors.ts';

/** The environment variable with which the supervisor names the file. */
export const heartbeatVariable = 'GANTRY_HEARTBEAT_FILE';
/** The environment variable with which the supervisor passes a `Failure` of the previous process, as JSON. */
export const failureVariable = 'GANTRY_LAST_FAILURE';

/** A JSON-serializable piece of work, such as a reconcile. Only the component interprets fields other than `id`. */
export interface TracedWork {
  /** Identifies the work. It stays the same when the work is retried. */
  id: string;
}

export interface HeartbeatRecord {
  pid: number;
  beats: number;
  work?: TracedWork;
  /** The newest requests that were in progress when the record was written, oldest first. */
  requests?: string[];
  /** Set when the process exits with an uncaught error. `work` is then the work that caused the error. */
  hasCrashed?: true;
}

export interface Failure {
  /** `abort` is a fatal error of the runtime or a kill during a long computation, usually for lack of memory. */
  cause: 'hang' | 'abort' | 'error' | 'unknown';
  /** The work that caused the failure. Unset unless the evidence identifies it. */
  culprit?: TracedWork;
}

const maxShownRequests = 5;

export class Heartbeat {
  readonly file: string;
  readonly #requests: string[] = [];
  #fd: number | undefined;
  #beats = 0;
  #work: TracedWork | undefined;

  constructor(file: string) {
    this.file = file;
    try {
      this.#fd = openSync(file, 'w', 0o600);
    } catch {
      // The supervisor does not monitor a process that has no heartbeat.
    }
  }

  beat(): void {
    this.#beats++;
    this.#write();
  }

  setWork(work: TracedWork | undefined): void {
    this.#work = work;
    this.#write();
  }

  /** Names a request in the file before it runs, because a process that hangs can report nothing. */
  async during<R>(request: string, handle: () => Promise<R>): Promise<R> {
    this.#requests.push(request);
    this.#write();
    try {
      return await handle();
    } finally {
      this.#requests.splice(this.#requests.indexOf(request), 1);
    }
  }

  reportCrash(work: TracedWork | undefined): void {
    this.#work = work;
    this.#write(true);
  }

  /** Overwrites the first line in place, which takes one system call and no new space. */
  #write(hasCrashed?: true): void {
    if (this.#fd === undefined) return;
    const requests = this.#requests.length > 0 ? this.#requests.slice(-maxShownRequests) : undefined;
    const record = { pid: process.pid, beats: this.#beats, work: this.#work, requests, hasCrashed };
    try {
      writeSync(this.#fd, `${JSON.stringify(record)}\n`, 0);
    } catch {
      this.#fd = undefined;
      removeHeartbeat(this.file);
    }
  }
}

/** Returns undefined if the process has written no heartbeat, or is overwriting it at this moment. */
export function readHeartbeat(file: string, pid: number): HeartbeatRecord | undefined {
  const record = tryOrUndefined<HeartbeatRecord>(() =>
    JSON.parse(readFileSync(file, 'utf8').split('\n', 1)[0]!),
  );
  return record?.pid === pid ? record : undefined;
}

export function removeHeartbeat(file: string): void {
  try {
    rmSync(file, { force: true });
  } catch {
    // The file system has become read-only, and nothing else can be done.
  }
}
