/**
 * The audit log: the format of its JSON lines, and the files they go to. auditor.ts decides which lines are written.
 *
 * Invariant: the files together are never larger than `maxBytes` × (`backups` + 1), but for one line each.
 */
import {
  createWriteStream,
  existsSync,
  fstatSync,
  openSync,
  readSync,
  renameSync,
  statSync,
  type WriteStream,
} from 'node:fs';

export interface AuditRecord {
  time: string;
  user: string;
  /** Who acted as `user`. */
  impersonator?: string;
  verb: string;
  /** Empty for a non-resource request, which has `path` instead. */
  resource: string;
  path?: string;
  namespace: string | undefined;
  name: string | undefined;
  subresource: string | undefined;
  dryRun: boolean;
  /** 0 at the stage `received`. */
  code: number;
  reason: string | undefined;
  latencyMs: number;
  userAgent: string | undefined;
  sourceIP?: string | undefined;
  /** The parameters that say what a read asked for. */
  query?: Record<string, string>;
  /** What admission has to say of it, under Kubernetes' names. */
  annotations?: Record<string, string>;
  /** What is run in a container. */
  command?: string[];
  /** Absent on the line for the response. `received` precedes that line; `ended` follows it when a stream or watch closes. */
  stage?: 'received' | 'ended';
  /** From the level Request on. */
  requestObject?: unknown;
  /** At the level RequestResponse. */
  responseObject?: unknown;
}

/** What the verb of a request tells the log. */
export interface AuditNotes {
  dryRun: boolean;
  /** Of a created object: the path does not have it. */
  name?: string;
  annotations: Record<string, string>;
}

export interface AuditLog {
  write(record: AuditRecord): void;
  close(): Promise<void>;
}

export interface AuditLogOptions {
  /** A file that has grown to this is put aside as `<file>.1`, what was `.1` as `.2`, and so on. */
  maxBytes: number;
  /** So many are kept beside the one that is written; at least 1. */
  backups: number;
  /** Errors of the file are told here; requests go on. */
  onError: (error: Error) => void;
}

/** Appends to `file`. Throws when it cannot be opened. */
export function fileAuditLog(file: string, { maxBytes, backups, onError }: AuditLogOptions): AuditLog {
  let bytes = existsSync(file) ? statSync(file).size : 0;
  let stream = open();
  let isClosed = false;

  function open(): WriteStream {
    const fd = openSync(file, 'a+', 0o600);
    const opened = createWriteStream(file, { fd });
    opened.once('error', onError);
    if (endsWithinLine(fd)) opened.write('\n');
    return opened;
  }

  /** An error such as a full disk destroys the stream. The records until it can be written again are lost. */
  function reopen(): void {
    try {
      stream = open();
      bytes = statSync(file).size;
    } catch (error) {
      onError(error as Error);
    }
  }

  function rotate(): void {
    bytes = 0;
    try {
      putAside(file, backups);
      const next = open();
      // What it has still to write goes to its file, whatever the name of that is now.
      stream.end();
      stream = next;
    } catch (error) {
      onError(error as Error);
    }
  }

  return {
    write(record) {
      // A watch may report its end after the server has closed the log.
      if (isClosed) return;
      if (stream.destroyed) reopen();
      const line = Buffer.from(`${JSON.stringify(record)}\n`);
      if (bytes > 0 && bytes + line.length > maxBytes) rotate();
      bytes += line.length;
      stream.write(line);
    },
    close() {
      isClosed = true;
      return new Promise((resolve) => stream.end(() => resolve()));
    },
  };
}

/** Whether a failed write has left a part of a record. */
function endsWithinLine(fd: number): boolean {
  const { size } = fstatSync(fd);
  const last = Buffer.alloc(1);
  return size > 0 && readSync(fd, last, 0, 1, size - 1) === 1 && last.toString() !== '\n';
}

function putAside(file: string, backups: number): void {
  const named = (index: number): string => (index === 0 ? file : `${file}.${index}`);
  for (let index = backups; index > 0; index--)
    if (existsSync(named(index - 1))) renameSync(named(index - 1), named(index));
}
