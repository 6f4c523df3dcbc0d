/** Checks a gate with an instant query to a Prometheus server. A user wrote the URL, so the request is guarded. */
import { lookbackSeconds } from '../../../api/kinds/jobs/query-window.ts';
import type { GateStatus, PrometheusGate } from '../../../api/kinds/jobs/staged-release.ts';
import { readBody } from '../../../api/meta/bounded-body.ts';
import { messageOf } from '../../../lib/errors.ts';
import { sanitizeOutput } from '../../node-pool/provider/request.ts';
import { sendGuarded } from '../../outgoing/outgoing.ts';
import type { CheckContext } from '../../probe/check.ts';

const timeoutSeconds = 10;
const maxBytes = 1 << 20;

type Sample = [seconds: number, value: string];

interface QueryResponse {
  status?: string;
  error?: string;
  warnings?: string[];
  data?: { resultType: 'scalar'; result: Sample } | { resultType: 'vector'; result: { value?: Sample }[] };
}

export async function checkQuery(
  gate: PrometheusGate,
  taskNames: readonly string[],
  context: CheckContext,
): Promise<GateStatus> {
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(timeoutSeconds * 1000)]);
  const query = gate.query.replaceAll('$(TASKS)', taskNames.join('|'));
  try {
    const response = await send(gate.url, query, { ...context, signal });
    return judge(gate, samplesOf(response), context.clock.now());
  } catch (error) {
    context.signal.throwIfAborted();
    const cause = signal.aborted
      ? `no response within ${timeoutSeconds} s`
      : sanitizeOutput(messageOf(error));
    return { result: 'NoData', message: `cannot query ${gate.url}: ${cause}` };
  }
}

async function send(base: string, query: string, { outgoing, signal }: CheckContext): Promise<QueryResponse> {
  const url = new URL(`${base.replace(/\/$/, '')}/api/v1/query`);
  url.search = new URLSearchParams({ query, lookback_delta: `${lookbackSeconds}s` }).toString();
  const response = await sendGuarded(outgoing, url, { headers: { accept: 'application/json' }, signal });
  const body = parseResponse((await readBody(response, maxBytes)).toString());
  if (response.statusCode === 200 && body.status === 'success') return body;
  throw new Error(
    body.status === 'error' ? body.error : `the response (HTTP ${response.statusCode}) is not a query result`,
  );
}

/** A syntax error would quote the body, which may come from a server that the user cannot read. */
function parseResponse(text: string): QueryResponse {
  try {
    return JSON.parse(text) ?? {};
  } catch {
    return {};
  }
}

function samplesOf({ data, warnings = [] }: QueryResponse): Sample[] {
  if (warnings.length > 0) throw new Error(`the result may be incomplete: ${warnings[0]}`);
  if (data?.resultType === 'scalar') return [data.result];
  if (data?.resultType === 'vector') return data.result.map(({ value }) => value ?? [0, 'NaN']);
  throw new Error('the query must return a scalar or an instant vector');
}

function judge(
  { min = Number.NEGATIVE_INFINITY, max = Number.POSITIVE_INFINITY }: PrometheusGate,
  samples: readonly Sample[],
  nowMs: number,
): GateStatus {
  const returned = (result: GateStatus['result'], what: string): GateStatus => ({
    result,
    message: `the query returned ${what}`,
  });
  if (samples.length === 0) return returned('NoData', 'no series');
  if (!samples.every(([seconds]) => nowMs / 1000 - seconds <= lookbackSeconds))
    return returned('NoData', `a result that is more than ${lookbackSeconds} s old`);
  const values = samples.map(([, text]) => Number.parseFloat(String(text).replace('Inf', 'Infinity')));
  const outside = values.find((value) => value < min || value > max);
  if (outside !== undefined)
    return returned(
      'Failed',
      `${outside}, ${outside < min ? `below the minimum ${min}` : `above the maximum ${max}`}`,
    );
  const unusable = values.find((value) => !Number.isFinite(value));
  if (unusable !== undefined) return returned('NoData', String(unusable));
  return returned(
    'Passed',
    values.length === 1 ? String(values[0]) : `${values.length} values within bounds`,
  );
}
