/** The cluster as a whole: the last day of it, and what happened. */
import { Past } from './history/past.tsx';

export function ClusterPage() {
  return (
    <>
      <h1>Cluster</h1>
      <Past of="cluster" />
    </>
  );
}
