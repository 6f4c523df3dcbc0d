/** The list of nodes with what is requested and used on each, and for large clusters a map. */
import { useMemo } from 'preact/hooks';
import type { MeasuredSeries, Measurements } from '../../../api/kinds/history/measurements.ts';
import type { Row } from '../../protocol/live.ts';
import { useFetched } from '../data/fetched.ts';
import { useLive } from '../data/live.ts';
import { PageList } from '../lists/object-list.tsx';
import { Meter } from '../ui/meter.tsx';
import type { TableColumn } from '../ui/table.tsx';
import { percent } from '../ui/units.ts';
import { NodeMap } from './node-map.tsx';
import { partOf } from './node-places.ts';

/** Returns only the latest sample of each node. */
const latestPath = '/measurements?of=node&last=3m&step=24h';
const maxNodesWithoutMap = 60;

export function NodesPage() {
  const { data: nodes = [] } = useLive('nodes', {});
  const { data: measured } = useFetched<Measurements>(latestPath, { everyMs: 60_000 });
  const series = useMemo(() => new Map(measured?.series.map((one) => [one.name, one])), [measured]);
  const withUsage = (column: TableColumn<Row>): TableColumn<Row> => {
    const resource = column.name.toLowerCase();
    if (resource !== 'cpu' && resource !== 'memory') return column;
    return {
      ...column,
      cell: (row) => (
        <>
          {column.cell(row)}
          <Usage of={series.get(row.name)} resource={resource} />
        </>
      ),
    };
  };
  return (
    <>
      {nodes.length > maxNodesWithoutMap && <NodeMap nodes={nodes} series={series} />}
      <PageList noun="nodes" query={{ types: ['nodes'], limit: 25 }} columns={(all) => all.map(withUsage)} />
    </>
  );
}

function Usage({ of, resource }: { of: MeasuredSeries | undefined; resource: 'cpu' | 'memory' }) {
  const [requested, used] = [partOf(of, `${resource}Requests`), partOf(of, resource)];
  if (requested === undefined) return null;
  return (
    <Meter
      part={requested}
      text={`${percent(requested)} requested${used === undefined ? '' : `, ${percent(used)} used`}`}
    />
  );
}
