/**
 * The scheduler's debug endpoints, served over plain HTTP:
 * - /healthz
 * - /metrics, in Prometheus format
 * - /decisions[?task=namespace/name], which lists recent placements with their scores
 *
 * /decisions reveals task names from all namespaces. It is therefore served only to processes that the
 * cluster operator runs on the same machine.
 */
import { ApiError } from '../api/meta/api-error.ts';
import { httpServer, listenOn, queryOf } from '../client/transport/http-server.ts';
import { LocalCallers } from '../client/transport/local-caller.ts';
import { joinMetrics, metric } from '../lib/prometheus-text.ts';
import type { DecisionRing } from './decision-ring.ts';
import type { CommitMetrics } from './plan-committer.ts';

export interface DebugSource {
  readonly metrics: CommitMetrics & { decisions: number; refused: number };
  readonly decisionHash: string;
  readonly records: DecisionRing;
  readonly queue: { depths(): Record<string, number> };
}

export interface DebugServer {
  address: string;
  close(): Promise<void>;
}

/**
 * Starts the debug server on an address such as `127.0.0.1:10259`. Port 0 picks a free port. Throws ApiError
 * BadRequest for a malformed address.
 */
export async function serveDebug(source: DebugSource, at: string): Promise<DebugServer> {
  const [, host = '', port = ''] = /^(.+):(\d{1,5})$/.exec(at) ?? [];
  if (host === '')
    throw new ApiError(
      'BadRequest',
      `invalid metrics address ${JSON.stringify(at)}: must be an address such as 127.0.0.1:10259`,
    );
  const server = httpServer();
  // Also accept HEAD requests, which health checkers use.
  const options = { exposeHeadRoute: true };
  server.get('/healthz', options, async () => 'ok\n');
  server.get('/metrics', options, async (_request, reply) =>
    reply.type('text/plain; version=0.0.4').send(metricsText(source)),
  );
  const callers = new LocalCallers();
  server.get('/decisions', async (request, reply) => {
    const refusal = await callers.refusalOf(request.socket);
    if (refusal !== undefined)
      throw new ApiError(
        'Forbidden',
        `${refusal}. Send the HTTP request for /decisions from the scheduler's machine, as the user who runs the scheduler, or use 'gantry why'`,
      );
    const items = source.records.list(queryOf(request).get('task') ?? undefined);
    return reply.type('application/json').send(`${JSON.stringify({ items })}\n`);
  });
  server.setNotFoundHandler((_request, reply) => reply.code(404).send('not found\n'));
  const bound = await listenOn(server, { host, port: Number(port) });
  return { address: `${host}:${bound}`, close: () => server.close() };
}

const help: Record<keyof DebugSource['metrics'], string> = {
  decisions: 'Number of scheduling decisions made.',
  refused: 'Number of scheduling decisions that found no feasible node.',
  plans: 'Number of scheduling plans (batches of task bindings and evictions) submitted to the API server.',
  bound: 'Total number of tasks that the scheduler has bound to nodes.',
  conflicts: 'Number of binds rejected because of a conflicting concurrent change.',
  thrownAway:
    'Number of scheduling decisions that were discarded for any reason, including a conflict with a concurrent change.',
  evicted: 'Number of tasks evicted to free capacity for other tasks.',
};

export function metricsText({ metrics, queue }: Pick<DebugSource, 'metrics' | 'queue'>): string {
  const counters = Object.entries(help).map(([name, text]) => {
    const full = `scheduler_${name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}_total`;
    return metric(full, 'counter', [[{}, metrics[name as keyof typeof help]]], text);
  });
  const { bound, conflicts } = metrics;
  const fraction = bound + conflicts === 0 ? 0 : conflicts / (bound + conflicts);
  const { gone: _gone, ...depths } = queue.depths();
  const pending = Object.entries(depths).map(([place, count]) => [{ queue: place }, count] as const);
  return joinMetrics(
    ...counters,
    metric(
      'scheduler_conflict_fraction',
      'gauge',
      [[{}, fraction]],
      'Fraction of binds rejected because of a conflicting concurrent change.',
    ),
    metric(
      'scheduler_pending_tasks',
      'gauge',
      pending,
      "Number of pending tasks in each of the scheduler's internal queues (active, deciding, backoff, parked).",
    ),
  );
}
