/**
 * What the scheduler tells about itself, over plain HTTP:
 *
 *   /healthz   /metrics (Prometheus)   /decisions[?task=namespace/name] (the last placements, with scores)
 *
 * Decisions name the tasks of all namespaces, so only the operator's processes on this machine get them.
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

/** `at`: `127.0.0.1:10259`; port 0 takes a free one. Throws ApiError BadRequest for anything else. */
export async function serveDebug(source: DebugSource, at: string): Promise<DebugServer> {
  const [, host = '', port = ''] = /^(.+):(\d{1,5})$/.exec(at) ?? [];
  if (host === '')
    throw new ApiError('BadRequest', `${JSON.stringify(at)} must be an address such as 127.0.0.1:10259`);
  const server = httpServer();
  // Those who only want to know whether it answers ask with HEAD.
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
        `${refusal}. Read /decisions on the scheduler's machine as the user who runs it, or use 'gantry why'`,
      );
    const items = source.records.list(queryOf(request).get('task') ?? undefined);
    return reply.type('application/json').send(`${JSON.stringify({ items })}\n`);
  });
  server.setNotFoundHandler((_request, reply) => reply.code(404).send('not found\n'));
  const bound = await listenOn(server, { host, port: Number(port) });
  return { address: `${host}:${bound}`, close: () => server.close() };
}

const help: Record<keyof DebugSource['metrics'], string> = {
  decisions: 'Tasks decided on.',
  refused: 'Decisions that found no node.',
  plans: 'Plans handed to the API server.',
  bound: 'Tasks bound.',
  conflicts: 'Binds refused because somebody else was faster.',
  thrownAway: 'Decisions that came to nothing, conflicts included: wasted work.',
  evicted: 'Tasks told to end for more important ones.',
};

function metricsText({ metrics, queue }: DebugSource): string {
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
      'Of the binds asked for, the share that somebody else was faster with.',
    ),
    metric('scheduler_pending_tasks', 'gauge', pending, 'Tasks that wait, by where they wait.'),
  );
}
