/**
 * The record of each request that HAProxy sends to `gantry-ingress`. It is the structured data of a second copy of
 * the access log, so it precedes any text of the client and leaves the log's own format alone. Pure functions.
 */
import type { TrafficPath } from '../../../../../api/kinds/networking/traffic-report.ts';
import type { ProxyPaths } from '../layout.ts';

/** HAProxy drops records instead of waiting while this buffer is full, so counting never delays a request. */
export const recordRing = ({ records }: ProxyPaths): string => `ring records
  format rfc5424
  maxlen 1500
  size 2097152
  timeout connect 2s
  timeout server 24h
  server sidecar unix@${records}

`;

/** The directives of a frontend whose requests are counted. */
export const recordDirectives = `  log ring@records len 1500 format rfc5424 local0 info
  log-format-sd "[request %ST %ts %Ts %Tt %Ta %Td %b %s %[var(txn.backend),field(2,|)] end]"
`;

const recordPattern =
  /^[^[]*\[request (\d+) (\S\S) (\d+) (\d+) (\d+) (-?\d+) (\S+) (\S+) (\w+)\/([^/ ]+)\/([^/ ]+)\//;

export interface RequestRecord {
  path: TrafficPath;
  status: number;
  isError: boolean;
  /** The time until the response began. Downloads and WebSockets would distort the time until its end. */
  latencyMs: number;
  /** When the request ended, in Unix milliseconds, with a precision of one second. */
  endMs: number;
}

/**
 * Returns undefined for a request that matched no rule, or whose client left before the response. `backendOf`
 * translates the name of a spare backend.
 */
export function parseRequestRecord(
  line: string,
  backendOf: (name: string) => string,
): RequestRecord | undefined {
  const match = recordPattern.exec(line);
  if (!match) return undefined;
  const [, code, ending = '', start, total, active, transfer, backend = '', server = ''] = match;
  const [kind = '', namespace = '', route = ''] = match.slice(9);
  if (/^C[RQCH]/.test(ending)) return undefined;
  const status = Number(code);
  const [serviceNamespace, name = ''] = backendOf(backend).split(':');
  // A route sets timeouts and headers, so a route of another namespace must not affect the Service's health.
  const service = serviceNamespace === namespace ? name : '';
  const hasServer = !server.startsWith('<');
  const task = (service && /^([a-z0-9.-]+)(?::standby)?$/.exec(server)?.[1]) || '';
  const isUnserved = !hasServer && ending === 'SC';
  const isRateLimited = status === 503 && !hasServer && !isUnserved;
  return {
    path: { kind, namespace, route, service, task, isUnserved },
    status,
    // Any client can cause 501 and 505, with an unknown method or protocol version.
    isError: status >= 500 && status !== 501 && status !== 505 && !isRateLimited,
    latencyMs: Math.max(0, Number(active) - Math.max(0, Number(transfer))),
    endMs: Number(start) * 1000 + Number(total),
  };
}
