/** The cluster page: metrics and timeline of the last day. */
import { HistoryView } from './history/history.tsx';

export function ClusterPage() {
  return (
    <>
      <h1>Cluster</h1>
      <HistoryView of="cluster" />
    </>
  );
}
