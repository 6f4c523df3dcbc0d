/** The recent requests to an Ingress, a route or a Service. */
import type { Measurements } from '../../../api/kinds/history/measurements.ts';
import {
  errorShareText,
  latencyText,
  requestRateText,
  summarizeTraffic,
} from '../../../api/kinds/history/traffic-summary.ts';
import type { ObjectAddress } from '../../protocol/kinds.ts';
import { useFetched } from '../data/fetched.ts';
import { withQuery } from '../data/request.ts';
import { scopeOf } from '../objects/activity.tsx';
import { Card, Facts, Loaded } from '../ui/panels.tsx';

export function TrafficCard({ address }: { address: ObjectAddress }) {
  const { namespace, name } = address;
  const path = withQuery('/measurements', { of: scopeOf(address), namespace, name, last: '5m' });
  const measured = useFetched<Measurements>(path, { everyMs: 30_000 });
  return (
    <Card title="Traffic in the last 5 minutes">
      <Loaded of={measured}>
        {({ series }) => {
          const summary = summarizeTraffic(series[0]?.values ?? {});
          if (!summary) return <p>No requests through an Ingress or Gateway were recorded.</p>;
          return (
            <Facts
              of={{
                'Requests per second': requestRateText(summary.requestRate),
                Errors: errorShareText(summary),
                'Mean latency': latencyText(summary.latency),
                '95th percentile': latencyText(summary.latencyP95),
              }}
            />
          );
        }}
      </Loaded>
    </Card>
  );
}
