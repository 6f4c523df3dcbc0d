/** The member clusters of a hub, and the workloads in each. */
import { resourceAmounts } from '../../../api/meta/quantity.ts';
import type { ClusterRow, MemberWorkload, MemberWorkloads } from '../../protocol/clusters.ts';
import { useFetched } from '../data/fetched.ts';
import type { Loadable } from '../data/observed.ts';
import { useNamespace } from '../state/preferences.ts';
import { Meter } from '../ui/meter.tsx';
import { nameLink, ObjectLink } from '../ui/object-link.tsx';
import { Card, Empty, Loaded } from '../ui/panels.tsx';
import { needsExplanation, Status } from '../ui/status.tsx';
import { Table, type TableColumn } from '../ui/table.tsx';
import { Duration } from '../ui/time.tsx';
import { amountText, percent, resourceTitle } from '../ui/units.ts';

function usePolled<T>(path: string): Loadable<T> {
  const namespace = useNamespace();
  return useFetched<T>(namespace ? `${path}?${new URLSearchParams({ namespace })}` : path, { everyMs: 5000 });
}

export function ClustersPage() {
  const clusters = usePolled<ClusterRow[]>('/clusters');
  return (
    <>
      <Card title="Members">
        <Loaded of={clusters}>
          {(rows) =>
            rows.length > 0 ? (
              <Table rows={rows} columns={clusterColumns} />
            ) : (
              <Empty title="No member clusters">
                An administrator can register one with <code>gantry member add</code>.
              </Empty>
            )
          }
        </Loaded>
      </Card>
      {clusters.data?.map(
        ({ name, notReadyReason }) => !notReadyReason && <Workloads key={name} cluster={name} />,
      )}
    </>
  );
}

const clusterColumns: TableColumn<ClusterRow>[] = [
  {
    name: 'Name',
    role: 'title',
    cell: ({ name, details }) => (
      <>
        {details ? nameLink('MemberCluster', name) : name}
        {details?.message && <small>{details.message}</small>}
      </>
    ),
  },
  {
    name: 'Health',
    role: 'badge',
    cell: ({ notReadyReason }) => (
      <Status state={notReadyReason ? 'Unavailable' : 'Healthy'} text={notReadyReason} />
    ),
  },
  { name: 'Type', cell: ({ type }) => type },
  { name: 'Region', cell: ({ region }) => region },
  { name: 'Cost', cell: ({ details }) => details?.cost },
  { name: 'Nodes', cell: ({ details, notReadyReason }) => !notReadyReason && details?.nodes },
  ...['cpu', 'memory'].map(capacityColumn),
];

function capacityColumn(resource: string): TableColumn<ClusterRow> {
  return {
    name: `${resourceTitle(resource)} requested`,
    cell: ({ details, notReadyReason }) => {
      const total = resourceAmounts(details?.allocatable)[resource];
      if (!total || notReadyReason) return undefined;
      const part = (resourceAmounts(details?.requested)[resource] ?? 0) / total;
      return <Meter text={`${percent(part)} of ${amountText(resource, total)}`} part={part} />;
    },
  };
}

function Workloads({ cluster }: { cluster: string }) {
  const workloads = usePolled<MemberWorkloads>(`/clusters/${cluster}`);
  return (
    <Card title={`Workloads in ${cluster}`}>
      <Loaded of={workloads}>
        {({ rows }) =>
          rows.length > 0 ? <Table rows={rows} columns={workloadColumns} /> : <Empty title="No workloads" />
        }
      </Loaded>
      {workloads.data?.notes.map((note) => (
        <p key={note} class="quiet">
          {note}
        </p>
      ))}
    </Card>
  );
}

const workloadColumns: TableColumn<MemberWorkload>[] = [
  {
    name: 'Name',
    role: 'title',
    cell: ({ name, owner, health }) => (
      <>
        {owner ? <ObjectLink to={owner} text={name} /> : name}
        {needsExplanation(health) && <small>{health.message || health.reason}</small>}
      </>
    ),
  },
  { name: 'Health', role: 'badge', cell: ({ health }) => <Status state={health?.state} /> },
  { name: 'Namespace', cell: ({ namespace }) => namespace },
  { name: 'Kind', cell: ({ kind }) => kind },
  {
    name: 'Tasks',
    cell: ({ done, desired, isBatch }) => `${done}/${desired} ${isBatch ? 'complete' : 'ready'}`,
  },
  { name: 'Age', cell: ({ created }) => created && <Duration from={created} /> },
];
