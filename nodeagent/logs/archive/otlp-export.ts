/**
 * Logs as OpenTelemetry has them (OTLP over HTTP, in JSON), for Loki, a collector, or whoever else takes that. Attributes have the
 * names of its conventions for Kubernetes, which these programs make their labels of.
 */
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { type LogEntry, type LogFormat, LogLines } from '../log-lines.ts';
import type { CopiedLog, LogDestination } from './log-copier.ts';
import type { Piece } from './new-pieces.ts';

export interface OtlpOptions {
  url: URL;
  /** `Name: value` in each line. It is read anew each time, so that tokens can be replaced. */
  headersFile: string | undefined;
  node: string;
  cell: string;
  clock: Clock;
  logger: Logger;
}

const timeoutMs = 30_000;
const maxErrorLetters = 300;
/** The receiver will never take these very lines. Other refusals end when somebody mends their cause, and nothing is lost by them. */
const finalStatuses = [400, 413];

/** Where logs go, of what a user has written; with no path, the usual one. Undefined: it is no such address. */
export function otlpUrl(text: string): URL | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || url.username !== '' || url.password !== '') return undefined;
  if (!url.pathname.endsWith('/v1/logs')) url.pathname = `${url.pathname.replace(/\/+$/, '')}/v1/logs`;
  return url;
}

export class OtlpExport implements LogDestination {
  readonly mark = 'exported';
  /** One request each, and no line longer than Loki takes. */
  readonly maxPieceBytes = 250_000;
  readonly #options: OtlpOptions;

  constructor(options: OtlpOptions) {
    this.#options = options;
  }

  /** Throws ApiError ServiceUnavailable with what the receiver says. */
  async send(log: CopiedLog, piece: Piece): Promise<void> {
    const { url, headersFile, logger } = this.#options;
    const own = headersFile === undefined ? [] : headersIn(await readFile(headersFile, 'utf8'), headersFile);
    const answer = await fetch(url, {
      method: 'POST',
      redirect: 'error',
      signal: AbortSignal.timeout(timeoutMs),
      headers: [...own, ['content-type', 'application/json'], ['content-encoding', 'gzip']],
      body: new Uint8Array(await promisify(gzip)(JSON.stringify(this.#requestOf(log, piece)))),
    }).catch((error: Error) => {
      throw unavailable(url, `${error.message}${error.cause ? `: ${error.cause}` : ''}`);
    });
    const said = `${answer.status} ${(await answer.text().catch(() => '')).slice(0, maxErrorLetters)}`;
    if (answer.ok) return;
    if (!finalStatuses.includes(answer.status)) throw unavailable(url, said);
    logger.warn({ ...log.owner, answer: said }, 'the receiver of logs refuses some lines for good');
  }

  #requestOf({ owner, job, start, format }: CopiedLog, { bytes, next }: Piece): object {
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
    // Where lines have no times, their place in the log keeps pieces of one moment apart.
    const placeNs = nowNs + BigInt(next.offset - bytes.length);
    let lastNs = 0n;
    const logRecords = wholeLines(bytes, format).map(({ time, stream, text }) => {
      // Lines that were read together have one time, and Loki takes equal lines of one time for one. A clock that was set back stays so.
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

/** A line that was written in parts is one again, at the time of its first, although the other stream came between. */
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

/** Since 1970, of RFC 3339. */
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

/** Throws ApiError BadRequest with the number of a line that is wrong, and without its text: it may have a secret. */
export function headersIn(text: string, file: string): [string, string][] {
  return text.split('\n').flatMap((line, index): [string, string][] => {
    const trimmed = line.trim();
    if (trimmed === '' || trimmed.startsWith('#')) return [];
    const [, name, value] = /^([\w-]+)\s*:\s*([\x20-\x7e]*)$/.exec(trimmed) ?? [];
    if (name !== undefined && value !== undefined) return [[name, value]];
    throw new ApiError(
      'BadRequest',
      `${file}, line ${index + 1}: want a header, such as "X-Scope-OrgID: shop"`,
    );
  });
}

function unavailable({ origin }: URL, why: string): ApiError {
  return new ApiError('ServiceUnavailable', `the receiver of logs at ${origin}: ${why}`);
}
