/** The cluster page: metrics and timeline of the last day. */
import { HistoryView } from './history/past.tsx';

export function ClusterPage() {
  return (
    <>
      <h1>Cluster</h1>
      <HistoryView of="cluster" />
    </>
  );
}
