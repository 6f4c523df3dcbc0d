/**
 * The API server's command-line flags for limits, such as the number of concurrent requests. Users of `gantry
 * up` and `gantry server` set them with `--apiserver-flag`; those commands validate the flags and forward
 * them to the API server.
 */
import type { Command } from 'commander';
import { ApiError } from '../meta/api-error.ts';
import { formatBytes, isQuantity, wholeUnits } from '../meta/quantity.ts';
import type { AuditLogOptions } from './access/audit.ts';
import { type Capacities, defaultCapacities } from './http/overload.ts';
import { defaultStreamLimits, type StreamLimits } from './http/upgrade.ts';
import { defaultStorageSettings, type StorageSettings } from './writes/storage-limits.ts';

const rows = {
  'audit-log-maxsize': ['MiB', 'maximum size of the audit log before it is rotated', 16],
  'audit-log-maxbackup': ['n', 'maximum number of rotated audit logs to retain', 3],
  'max-requests-inflight': [
    'n',
    'maximum concurrent read requests across all users and service accounts',
    defaultCapacities.reads,
  ],
  'max-mutating-requests-inflight': [
    'n',
    'maximum concurrent write requests across all users and service accounts',
    defaultCapacities.writes,
  ],
  'max-long-running-requests': [
    'n',
    'maximum concurrent watch, log and proxy requests across all users and service accounts',
    defaultCapacities.longRunning,
  ],
  'max-streams': [
    'n',
    'maximum concurrent exec, attach and port-forward streams',
    defaultStreamLimits.streams,
  ],
  'max-stream-idle': [
    'seconds',
    'close an exec, attach or port-forward stream after it has been idle for this long',
    defaultStreamLimits.idleMs / 1000,
  ],
  'max-stream-message': [
    'KiB',
    'maximum size of a client message in an exec, attach or port-forward stream (at most 1024 KiB)',
    1024,
  ],
  'namespace-storage-limit': [
    'quantity',
    'maximum total size of the objects in a namespace, unless overridden by its gantry.dev/storage-limit annotation',
    formatBytes(defaultStorageSettings.namespaceBytes),
  ],
  'namespace-write-rate': [
    'quantity',
    'maximum sustained rate, in bytes per second, at which all users together may write API objects in one namespace; further writes get status 429; cluster administrators and system components are exempt',
    formatBytes(defaultStorageSettings.writeBytesPerSecond),
  ],
  processes: [
    'n',
    'number of processes that serve requests, each with its own limits on concurrent requests; auto follows the load; more than 1 requires etcd and Linux',
    'auto',
  ],
} satisfies Record<string, [unit: string, description: string, byDefault: string | number]>;

export type LimitFlag = keyof typeof rows;

export const limitFlags = Object.keys(rows) as LimitFlag[];

export interface ServerLimits {
  auditLog: Pick<AuditLogOptions, 'maxBytes' | 'backups'>;
  capacities: Capacities;
  streams: StreamLimits;
  storage: StorageSettings;
  /** Undefined if the number follows the load. */
  processes: number | undefined;
}

/**
 * Adds the flags that set the API server's limits to `command`. Returns a function that reads their values.
 * Call that function after the command line has been parsed.
 */
export function addLimitFlags(command: Command): () => ServerLimits {
  for (const [name, [unit, description, byDefault]] of Object.entries(rows))
    command.option(`--${name} <${unit}>`, description, String(byDefault));
  return () =>
    limitsOf((name) =>
      command.getOptionValue(command.options.find(({ long }) => long === `--${name}`)!.attributeName()),
    );
}

/**
 * Parses the command line flags that set the API server's limits. The `given` callback returns a flag's
 * value, or undefined to use the default. If a value is invalid, throws an ApiError BadRequest that names the
 * flag.
 */
export function limitsOf(given: (name: LimitFlag) => string | undefined): ServerLimits {
  const textOf = (name: LimitFlag): string => given(name) ?? String(rows[name][2]);
  const invalid = (name: LimitFlag, wanted: string): ApiError =>
    new ApiError('BadRequest', `--${name} must be ${wanted}, not ${JSON.stringify(textOf(name))}`);
  const count = (name: LimitFlag): number => {
    const number = Number(textOf(name));
    if (!Number.isSafeInteger(number) || number < 1) throw invalid(name, 'a positive integer');
    return number;
  };
  const bytes = (name: LimitFlag): number => {
    const text = textOf(name);
    if (!isQuantity(text) || wholeUnits(text) < 1) throw invalid(name, 'a positive quantity such as 512Mi');
    return wholeUnits(text);
  };
  const messageBytes = count('max-stream-message') * 1024;
  // Reject a `--max-stream-message` value above the default, because node agents do not accept larger messages.
  if (messageBytes > defaultStreamLimits.messageBytes) throw invalid('max-stream-message', 'at most 1024');
  const streams = count('max-streams');
  const processes = textOf('processes');
  if (!/^(auto|[1-9]|[12]\d|3[0-2])$/.test(processes))
    throw invalid('processes', 'auto or a number from 1 to 32');
  return {
    processes: processes === 'auto' ? undefined : Number(processes),
    auditLog: { maxBytes: count('audit-log-maxsize') * 1024 ** 2, backups: count('audit-log-maxbackup') },
    capacities: {
      reads: count('max-requests-inflight'),
      writes: count('max-mutating-requests-inflight'),
      longRunning: count('max-long-running-requests'),
      streams,
    },
    streams: { streams, idleMs: count('max-stream-idle') * 1000, messageBytes },
    storage: {
      namespaceBytes: bytes('namespace-storage-limit'),
      writeBytesPerSecond: bytes('namespace-write-rate'),
    },
  };
}

/** Returns whether an API server with this --store can run workers. Throws if it cannot, but `processes` needs them. */
export function supportsWorkers(store: string, processes: number | undefined): boolean {
  const isSupported = store.startsWith('etcd://') && process.platform === 'linux';
  if (!isSupported && (processes ?? 1) > 1)
    throw new ApiError(
      'BadRequest',
      `--processes ${processes} requires Linux and an etcd store; use 1 or auto`,
    );
  return isSupported;
}
