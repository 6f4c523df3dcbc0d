/** The page of a FleetDeployment: its state in each cluster. */
import type { ClusterStatus, FleetDeployment } from '../../../api/kinds/workloads/fleet-deployment.ts';
import type { HealthState } from '../../../api/meta/health.ts';
import { ActionButton } from '../actions/actions.tsx';
import type { KindView } from '../objects/kind-view.ts';
import { Meter } from '../ui/meter.tsx';
import { Card, tags } from '../ui/panels.tsx';
import { Status } from '../ui/status.tsx';
import { Table, type TableColumn } from '../ui/table.tsx';

const healthStates: Record<ClusterStatus['state'], HealthState> = {
  Ready: 'Healthy',
  Updating: 'Progressing',
  Waiting: 'Suspended',
  Failed: 'Failed',
  Blocked: 'Unavailable',
  Unreachable: 'Unknown',
  Lost: 'Unavailable',
  Recovering: 'Progressing',
  Removing: 'Progressing',
};

const columns: TableColumn<ClusterStatus>[] = [
  { name: 'Cluster', role: 'title', cell: ({ name }) => name },
  { name: 'State', role: 'badge', cell: ({ state }) => <Status state={healthStates[state]} text={state} /> },
  { name: 'Region', cell: ({ region }) => region },
  {
    name: 'Available',
    cell: ({ availableReplicas, replicas }) => (
      <Meter text={`${availableReplicas} of ${replicas}`} part={availableReplicas / replicas} />
    ),
  },
  { name: 'Up to date', cell: ({ updatedReplicas }) => updatedReplicas },
  { name: 'Addresses', cell: ({ addresses }) => tags(addresses) },
  { name: 'Message', role: 'text', cell: ({ message }) => message },
];

export const fleetDeploymentView: KindView<FleetDeployment> = {
  Overview: ({ object }) => (
    <Card title="Clusters">
      <Table rows={object.status.clusters ?? []} columns={columns} />
    </Card>
  ),
  Actions: ({ object, on }) => (
    <>
      <ActionButton on={on} action="scale" replicas={object.spec.replicas} />
      <ActionButton on={on} action="restart" />
      <ActionButton on={on} action="undo" />
    </>
  ),
};
