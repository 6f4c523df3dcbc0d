/** The API server's flags that set limits. `gantry up` and `gantry server` check and pass them on as `--apiserver-flag`. */
import type { Command } from 'commander';
import { ApiError } from '../meta/api-error.ts';
import { formatBytes, isQuantity, wholeUnits } from '../meta/quantity.ts';
import type { AuditLogOptions } from './access/audit.ts';
import { type Capacities, defaultCapacities } from './http/overload.ts';
import { type StreamLimits, usualStreamLimits } from './http/upgrade.ts';
import { defaultStorageSettings, type StorageSettings } from './writes/storage-limits.ts';

const rows = {
  'audit-log-maxsize': ['MiB', 'size at which the audit log is rotated', 16],
  'audit-log-maxbackup': ['n', 'rotated audit logs that are kept', 3],
  'max-requests-inflight': ['n', 'reads of all tenants in flight at once', defaultCapacities.reads],
  'max-mutating-requests-inflight': [
    'n',
    'writes of all tenants in flight at once',
    defaultCapacities.writes,
  ],
  'max-long-running-requests': [
    'n',
    'watches, logs and proxied requests of all tenants open at once',
    defaultCapacities.longRunning,
  ],
  'max-streams': ['n', 'exec, attach and port-forward open at once', usualStreamLimits.streams],
  'max-stream-idle': [
    'seconds',
    'a stream that carries nothing for so long is ended',
    usualStreamLimits.idleMs / 1000,
  ],
  'max-stream-message': ['KiB', 'largest message a client may send in a stream, up to 1024', 1024],
  'namespace-storage-limit': [
    'quantity',
    'size of all objects of a namespace that lacks the annotation gantry.dev/storage-limit',
    formatBytes(defaultStorageSettings.namespaceBytes),
  ],
  'namespace-write-rate': [
    'quantity',
    'bytes per second that the tenants of a namespace may write, sustained',
    formatBytes(defaultStorageSettings.writeBytesPerSecond),
  ],
} satisfies Record<string, [unit: string, description: string, byDefault: string | number]>;

export type LimitFlag = keyof typeof rows;

export const limitFlags = Object.keys(rows) as LimitFlag[];

export interface ServerLimits {
  auditLog: Pick<AuditLogOptions, 'maxBytes' | 'backups'>;
  capacities: Capacities;
  streams: StreamLimits;
  storage: StorageSettings;
}

/** Adds the flags to `command`. The returned function reads them once the command line has been parsed. */
export function addLimitFlags(command: Command): () => ServerLimits {
  for (const [name, [unit, description, byDefault]] of Object.entries(rows))
    command.option(`--${name} <${unit}>`, description, String(byDefault));
  return () =>
    limitsOf((name) =>
      command.getOptionValue(command.options.find(({ long }) => long === `--${name}`)!.attributeName()),
    );
}

/** `given` returns undefined for a flag that has its default. Throws ApiError BadRequest, which names the flag. */
export function limitsOf(given: (name: LimitFlag) => string | undefined): ServerLimits {
  const textOf = (name: LimitFlag): string => given(name) ?? String(rows[name][2]);
  const invalid = (name: LimitFlag, wanted: string): ApiError =>
    new ApiError('BadRequest', `--${name} must be ${wanted}, not ${JSON.stringify(textOf(name))}`);
  const count = (name: LimitFlag): number => {
    const number = Number(textOf(name));
    if (!Number.isSafeInteger(number) || number < 1) throw invalid(name, 'a whole number from 1 on');
    return number;
  };
  const bytes = (name: LimitFlag): number => {
    const text = textOf(name);
    if (!isQuantity(text) || wholeUnits(text) < 1) throw invalid(name, 'a positive quantity such as 512Mi');
    return wholeUnits(text);
  };
  const messageBytes = count('max-stream-message') * 1024;
  // Agents accept no more.
  if (messageBytes > usualStreamLimits.messageBytes) throw invalid('max-stream-message', '1024 at most');
  const streams = count('max-streams');
  return {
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
