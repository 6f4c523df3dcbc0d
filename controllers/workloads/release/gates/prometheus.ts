/** Checks a gate with an instant query to Prometheus. A user wrote the URL, so the request is guarded against SSRF. */
import { lookbackSeconds } from '../../../../api/kinds/jobs/query-window.ts';
import type { GateStatus, PrometheusGate } from '../../../../api/kinds/jobs/staged-release.ts';
import { readBody } from '../../../../api/meta/bounded-body.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { tryParseJson } from '../../../../lib/json.ts';
import { sanitizeOutput } from '../../../autoscaling/node-pool/provider/request.ts';
import type { CheckContext } from '../../../monitoring/probe/check.ts';
import { sendGuarded } from '../../../toolkit/outgoing/outgoing.ts';

const timeoutSeconds = 10;
const maxBytes = 1 << 20;
/** Prometheus refuses a request line of more than 1 MiB, and URL encoding lengthens the query. */
const maxQueryLength = 1 << 19;
const maxCauseLength = 400;
const tasksVariable = '$(TASKS)';

/** `seconds` is the time of the query's evaluation, not of the scrape, so it does not show how old the data is. */
type Sample = [seconds: number, value: string];

interface QueryResponse {
  status?: string;
  error?: string;
  warnings?: string[];
  data?: { resultType: 'scalar'; result: Sample } | { resultType: 'vector'; result: { value?: Sample }[] };
}

interface Judgement extends GateStatus {
  /** For a failure, how far the worst value lies above the maximum or, if negative, below the minimum. */
  excess?: number;
  /** Set if the server did not return a usable result, as opposed to an empty one. */
  isError?: true;
}

/**
 * Runs the query for the new version's tasks. If a query with `$(TASKS)` is out of bounds, it is repeated for the
 * stable tasks. The gate then fails only if the new version misses a bound by over twice as much as they do.
 */
export async function checkQuery(
  gate: PrometheusGate,
  taskNames: Record<'canaries' | 'stable', readonly string[]>,
  context: CheckContext,
): Promise<GateStatus> {
  const { excess, result, message } = await judgeTasks(gate, taskNames.canaries, context);
  const status = { result, message };
  if (excess === undefined || !gate.query.includes(tasksVariable) || taskNames.stable.length === 0)
    return status;
  // Query no more stable tasks than there are new ones, because a sum or a maximum grows with the number of tasks.
  const stable = await judgeTasks(gate, taskNames.stable.slice(0, taskNames.canaries.length), context);
  const { excess: stableExcess = 0 } = stable;
  const isShared = excess * stableExcess > 0 && Math.abs(excess) <= 2 * Math.abs(stableExcess);
  if (!isShared && !stable.isError) return status;
  return { result: 'NoData', message: `${message}, but for the stable version: ${stable.message}` };
}

async function judgeTasks(
  gate: PrometheusGate,
  taskNames: readonly string[],
  context: CheckContext,
): Promise<Judgement> {
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(timeoutSeconds * 1000)]);
  try {
    const query = withTasks(gate.query, taskNames);
    return judge(gate, samplesOf(await send(gate.url, query, { ...context, signal })));
  } catch (error) {
    context.signal.throwIfAborted();
    // Keep the start of the error, because Prometheus states the cause first and may then list many series.
    const cause = signal.aborted
      ? `no response within ${timeoutSeconds} s`
      : sanitizeOutput(messageOf(error).slice(0, maxCauseLength));
    return { result: 'NoData', message: `cannot query ${gate.url}: ${cause}`, isError: true };
  }
}

function withTasks(query: string, taskNames: readonly string[]): string {
  const parts = query.split(tasksVariable);
  // Escape dots as `[.]`, because the meaning of a backslash depends on the PromQL quotes around the variable.
  const pattern = taskNames.join('|').replaceAll('.', '[.]');
  if ((parts.length - 1) * pattern.length > maxQueryLength)
    throw new Error(
      `${tasksVariable} makes the query too long for ${taskNames.length} tasks; select the tasks by a label instead`,
    );
  return parts.join(pattern);
}

async function send(base: string, query: string, { outgoing, signal }: CheckContext): Promise<QueryResponse> {
  const url = new URL(`${base.replace(/\/$/, '')}/api/v1/query`);
  url.search = new URLSearchParams({ query, lookback_delta: `${lookbackSeconds}s` }).toString();
  const response = await sendGuarded(outgoing, url, { headers: { accept: 'application/json' }, signal });
  // Hide JSON syntax errors, which would quote the response of a server that the user may not be allowed to read.
  const body = tryParseJson<QueryResponse>(await readBody(response, maxBytes)) ?? {};
  if (response.statusCode === 200 && body.status === 'success') return body;
  throw new Error(
    body.status === 'error' ? body.error : `the response (HTTP ${response.statusCode}) is not a query result`,
  );
}

function samplesOf({ data, warnings = [] }: QueryResponse): Sample[] {
  // Prometheus 2 also returns informational notices as warnings. Ignore those.
  const warning = warnings.find((text) => !String(text).startsWith('PromQL info:'));
  if (warning !== undefined) throw new Error(`the result may be incomplete: ${warning}`);
  if (data?.resultType === 'scalar') return [data.result];
  if (data?.resultType === 'vector') return data.result.map(({ value }) => value ?? [0, 'NaN']);
  throw new Error('the query must return a scalar or an instant vector');
}

function judge(
  { min = Number.NEGATIVE_INFINITY, max = Number.POSITIVE_INFINITY }: PrometheusGate,
  samples: readonly Sample[],
): Judgement {
  const returned = (result: GateStatus['result'], what: string): GateStatus => ({
    result,
    message: `the query returned ${what}`,
  });
  if (samples.length === 0) return returned('NoData', 'no series');
  const values = samples.map(([, text]) => Number.parseFloat(String(text).replace('Inf', 'Infinity')));
  const excessOf = (value: number): number => value - (value < min ? min : max);
  const [worst] = values
    .filter((value) => value < min || value > max)
    .sort((left, right) => Math.abs(excessOf(right)) - Math.abs(excessOf(left)));
  if (worst !== undefined) {
    const bound = worst < min ? `below the minimum ${min}` : `above the maximum ${max}`;
    return { ...returned('Failed', `${worst}, ${bound}`), excess: excessOf(worst) };
  }
  const unusable = values.find((value) => !Number.isFinite(value));
  if (unusable !== undefined) return returned('NoData', String(unusable));
  return returned(
    'Passed',
    values.length === 1 ? String(values[0]) : `${values.length} values within bounds`,
  );
}
