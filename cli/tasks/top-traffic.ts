/** `gantry top traffic`: shows the requests to Ingresses, routes and Services, from the metrics history. */
import { type Measurements, trafficScopes } from '../../api/kinds/history/measurements.ts';
import {
  errorShareText,
  latencyText,
  requestRateText,
  summarizeTraffic,
} from '../../api/kinds/history/traffic-summary.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { withQuery } from '../../client/resource-path.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { checkName } from '../../operations/objects/target.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { sparkLine, type TopOptions, timeRangeOf } from './top-history.ts';

const head = ['NAME', 'REQUESTS/S', 'ERRORS', 'LATENCY(mean)', 'LATENCY(p95)', 'REQUESTS'];

export const topTraffic: CommandFunction<TopOptions> = async (context, [name], options) => {
  const range = timeRangeOf({ ...options, from: options.from ?? '5m' }, context.clock.now());
  if (name !== undefined) checkName(name);
  const { client, namespace } = await context.session();
  const isAll = options.allNamespaces && name === undefined;
  const query = { ...range, name, namespace: isAll ? undefined : namespace };
  const rows: string[][] = [];
  let refusals = 0;
  for (const of of trafficScopes)
    try {
      rows.push(...rowsOf((await client.raw(withQuery('/measurements', { of, ...query }))) as Measurements));
    } catch (error) {
      // Show the kinds that the user may read.
      if (!hasReason(error, 'Forbidden') || ++refusals === trafficScopes.length) throw error;
    }
  if (rows.length === 0)
    throw new ApiError(
      'NotFound',
      'no requests through an Ingress or Gateway were recorded in that time range; requests appear after about a minute',
    );
  const table = options.headers === false ? rows : [['NAMESPACE', ...head], ...rows];
  context.io.out(formatTable(table.map((row) => row.slice(isAll ? 0 : 1))));
  return exitCodes.ok;
};

function rowsOf({ of, series }: Measurements): string[][] {
  return series.flatMap(({ namespace = '', name, values }) => {
    const summary = summarizeTraffic(values);
    if (!summary) return [];
    const { requestRate, latency, latencyP95 } = summary;
    const trend = sparkLine((values.requestRate ?? []).map((rate) => (rate ?? 0) / requestRate));
    const cells = [
      requestRateText(requestRate),
      errorShareText(summary),
      ...[latency, latencyP95].map(latencyText),
    ];
    return [[namespace, `${of}/${name}`, ...cells, trend]];
  });
}
