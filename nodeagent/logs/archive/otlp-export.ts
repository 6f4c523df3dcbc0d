/**
 * Exports logs as OTLP/HTTP JSON to Loki, an OpenTelemetry collector or another receiver. Attribute names
 * follow the OpenTelemetry conventions for Kubernetes, from which receivers derive labels.
 */
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { ApiError } from '../../../api/meta/api-error.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ConnectionPool } from '../../../lib/outbound/connection-pool.ts';
import { sendOutbound } from '../../../lib/outbound/request.ts';
import { readAll } from '../../../lib/read-all.ts';
import type { PartOptions } from '../../part-options.ts';
import { type LogEntry, type LogFormat, LogLines } from '../log-lines.ts';
import type { LogChunk } from './log-chunks.ts';
import type { CopiedLog, LogDestination } from './log-copier.ts';

export interface OtlpOptions extends PartOptions {
  url: URL;
  /**
   * A file with one `Name: value` HTTP header per line. It is read on every request so that tokens can be
   * rotated.
   */
  headersFile: string | undefined;
  node: string;
  cell: string;
}

const timeoutMs = 30_000;
const maxErrorLetters = 300;
/**
 * The HTTP status codes that mean the receiver has permanently rejected a batch of log lines. Such a batch is
 * dropped. After any other failure the batch is retried, so no lines are lost.
 */
const finalStatuses = [400, 413];

/**
 * Parses a user-supplied OTLP endpoint and appends `/v1/logs` if it is missing. Returns undefined if the URL
 * is invalid.
 */
export function otlpUrl(text: string): URL | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || url.username !== '' || url.password !== '') return undefined;
  if (!url.pathname.endsWith('/v1/logs')) url.pathname = `${url.pathname.replace(/\/+$/, '')}/v1/logs`;
  return url;
}

export class OtlpExport implements LogDestination {
  readonly mark = 'exported';
  /**
   * Logs are exported in chunks, one per request. This is the maximum chunk size. It also keeps every line
   * within Loki's line length limit.
   */
  readonly maxPieceBytes = 250_000;
  readonly #options: OtlpOptions;
  readonly #pool = new ConnectionPool({ keepAlive: true, timeout: 4000 });

  constructor(options: OtlpOptions) {
    this.#options = options;
  }

  /**
   * Sends a chunk of a log to the OTLP endpoint. If the failure is retryable, throws ApiError
   * ServiceUnavailable with the endpoint's response in the message.
   */
  async send(log: CopiedLog, piece: LogChunk): Promise<void> {
    const { url, headersFile, logger } = this.#options;
    const own = headersFile === undefined ? [] : headersIn(await readFile(headersFile, 'utf8'), headersFile);
    const headers = new Headers([...own, ['content-type', 'application/json'], ['content-encoding', 'gzip']]);
    const response = await sendOutbound(url, {
      method: 'POST',
      signal: AbortSignal.timeout(timeoutMs),
      headers: Object.fromEntries(headers),
      body: await promisify(gzip)(JSON.stringify(this.#requestOf(log, piece))),
      pool: this.#pool,
    }).catch((error: unknown) => {
      throw unavailable(url, messageOf(error));
    });
    const { statusCode: status = 0 } = response;
    const text = String(await readAll(response).catch(() => ''));
    const responseSummary = `${status} ${text.slice(0, maxErrorLetters)}`;
    if (status >= 200 && status < 300) return;
    if (!finalStatuses.includes(status)) throw unavailable(url, responseSummary);
    logger.warn(
      { ...log.owner, answer: responseSummary },
      'the OTLP log receiver permanently rejected a batch of lines; dropping the batch',
    );
  }

  #requestOf({ owner, job, start, format }: CopiedLog, { bytes, next }: LogChunk): object {
    const { node, cell, clock } = this.#options;
    const resource = attributesOf({
      'service.name': job ?? owner.task,
      'k8s.cluster.name': cell,
      'k8s.node.name': node,
      'k8s.namespace.name': owner.namespace,
      'k8s.pod.name': owner.task,
      'k8s.pod.uid': owner.uid,
      'k8s.container.name': owner.container,
      'k8s.container.restart_count': start,
    });
    const nowNs = BigInt(Math.round(clock.now())) * 1_000_000n;
    // Lines without a timestamp are exported with the current time. Loki drops identical lines that have
    // identical timestamps, and two batches of lines may be exported in the same millisecond. To keep their
    // timestamps apart, add the batch's byte offset in the log file, as nanoseconds.
    const placeNs = nowNs + BigInt(next.offset - bytes.length);
    let lastNs = 0n;
    const logRecords = wholeLines(bytes, format).map(({ time, stream, text }) => {
      // Make each line's timestamp at least 1 ns later than the previous line's, because Loki drops identical
      // lines with identical timestamps. Exception: a timestamp that goes back by 1 ms or more indicates a
      // real clock change, and is not adjusted.
      const ownNs = nanosecondsOf(time) ?? placeNs;
      lastNs = ownNs <= lastNs && lastNs - ownNs < 1_000_000n ? lastNs + 1n : ownNs;
      return {
        timeUnixNano: String(lastNs),
        observedTimeUnixNano: String(nowNs),
        body: { stringValue: text.toString() },
        attributes: attributesOf({ 'log.iostream': stream }),
      };
    });
    return {
      resourceLogs: [
        { resource: { attributes: resource }, scopeLogs: [{ scope: { name: 'gantry' }, logRecords }] },
      ],
    };
  }
}

/**
 * Joins partial log entries into whole lines, even when entries from stdout and stderr are interleaved. Each
 * line gets the timestamp of its first entry.
 */
function wholeLines(bytes: Buffer, format: LogFormat): LogEntry[] {
  const reader = new LogLines(format);
  const lines: { first: LogEntry; parts: Buffer[] }[] = [];
  const open: Partial<Record<LogEntry['stream'], Buffer[] | undefined>> = {};
  for (const entry of [...reader.push(bytes), ...reader.flush()]) {
    const parts = open[entry.stream] ?? [];
    if (parts.push(entry.text) === 1) lines.push({ first: entry, parts });
    open[entry.stream] = entry.isEnd ? undefined : parts;
  }
  return lines.map(({ first, parts }) => ({ ...first, text: Buffer.concat(parts) }));
}

/** Converts an RFC 3339 timestamp to nanoseconds since the Unix epoch. */
function nanosecondsOf(time: string): bigint | undefined {
  const [, whole, fraction = '', zone] = /^([^.Z]+)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(time) ?? [];
  const ms = Date.parse(`${whole}${zone}`);
  return Number.isNaN(ms) ? undefined : BigInt(ms) * 1_000_000n + BigInt(fraction.padEnd(9, '0'));
}

function attributesOf(values: Record<string, string | number>): object[] {
  return Object.entries(values).map(([key, value]) => ({
    key,
    value: typeof value === 'number' ? { intValue: value } : { stringValue: value },
  }));
}

/**
 * Parses a file of HTTP headers. Throws ApiError BadRequest with the number of an invalid line, but not its
 * text, which may contain a secret.
 */
export function headersIn(text: string, file: string): [string, string][] {
  return text.split('\n').flatMap((line, index): [string, string][] => {
    const trimmed = line.trim();
    if (trimmed === '' || trimmed.startsWith('#')) return [];
    const [, name, value] = /^([\w-]+)\s*:\s*([\x20-\x7e]*)$/.exec(trimmed) ?? [];
    if (name !== undefined && value !== undefined) return [[name, value]];
    throw new ApiError(
      'BadRequest',
      `${file}, line ${index + 1}: expected an HTTP header, such as "X-Scope-OrgID: shop"`,
    );
  });
}

function unavailable({ origin }: URL, why: string): ApiError {
  return new ApiError('ServiceUnavailable', `request to the OTLP log receiver at ${origin} failed: ${why}`);
}
