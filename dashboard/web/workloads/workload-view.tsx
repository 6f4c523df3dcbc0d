/** The pages of Gantry Jobs and of the Kubernetes workload kinds. */
import { releasingCondition } from '../../../api/kinds/jobs/release-state.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { taskSelectorOf } from '../../../api/kinds/workloads/task-selector.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { workloadTypes } from '../../protocol/kinds.ts';
import { progressOf, templateOf, workloadKindText } from '../../protocol/workloads.ts';
import { ActionButton } from '../actions/actions.tsx';
import { useLive } from '../data/live.ts';
import { type ListProps, PageList } from '../lists/object-list.tsx';
import { WorkloadLogs } from '../logs/task-logs.tsx';
import { ObjectActivity } from '../objects/activity.tsx';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { Versions } from '../objects/versions.tsx';
import { Meter } from '../ui/meter.tsx';
import { nameLink } from '../ui/object-link.tsx';
import { Card, Facts } from '../ui/panels.tsx';
import { toneOf } from '../ui/status.tsx';
import { Duration } from '../ui/time.tsx';
import { counted, countText } from '../ui/units.ts';
import { Containers } from './containers.tsx';
import { LogsLink, TasksCard } from './task-list.tsx';

export const deployHint = (
  <>
    Deploy one with <code>gantry apply -f FILE</code>.
  </>
);

export const withLogLinks: ListProps['columns'] = (columns) => [
  ...columns,
  { name: 'Tools', role: 'tools', cell: (row) => <LogsLink of={row} /> },
];

export function WorkloadsPage() {
  return (
    <PageList
      noun="workloads"
      query={{ types: workloadTypes, withoutBackingJobs: true }}
      hint={deployHint}
      columns={withLogLinks}
    />
  );
}

export const workloadView: KindView = {
  Overview: (props) => (
    <>
      <Rollout {...props} />
      <TasksCard namespace={props.address.namespace} labelSelector={taskSelectorOf(props.object)} />
      <Containers of={templateOf(props.object)} namespace={props.address.namespace} />
      {!progressOf(props.object).isBatch && <Versions {...props} isBrief />}
    </>
  ),
  Actions,
  Activity,
  Logs: ({ object, address, on }) => (
    <WorkloadLogs target={on.target} namespace={address.namespace} labelSelector={taskSelectorOf(object)} />
  ),
};

/** The metrics of a Kubernetes workload are recorded under the Gantry Job that runs its pods. */
function Activity(props: ViewProps) {
  const { namespace, uid } = props.object.metadata;
  const jobs = useLive('list', { types: ['jobs'], namespace, owner: uid, limit: 1 });
  return <ObjectActivity {...props} measured={jobs.data?.rows[0]} />;
}

function Actions({ object, on }: ViewProps) {
  const { isBatch, desired } = progressOf(object);
  const { spec, status } = object as Partial<Job>;
  if (isBatch) return <ActionButton on={on} action="undo" />;
  const isReleasing = conditionOf(status?.conditions, releasingCondition) !== undefined;
  return (
    <>
      {(isReleasing || conditionOf(status?.conditions, 'Progressing')?.reason === 'CanariesReady') && (
        <ActionButton on={on} action="promote" look="primary" />
      )}
      {isReleasing && <ActionButton on={on} action="abort" />}
      {spec?.type !== 'PerNode' && !spec?.scale && <ActionButton on={on} action="scale" replicas={desired} />}
      <ActionButton on={on} action="restart" />
      <ActionButton on={on} action="undo" />
    </>
  );
}

function Rollout({ object, health, address }: ViewProps) {
  const { isBatch, desired, done, updated } = progressOf(object);
  // Kubernetes workloads either use the same names for these fields or lack them, so the cast is safe.
  const { spec, status } = object as Partial<Job>;
  const share = (count: number) => ({
    text: `${countText(count)} of ${counted(desired, 'task')}`,
    part: count / desired,
  });
  return (
    <Card
      title={isBatch ? 'Progress' : 'Rollout'}
      tools={<span class="quiet">{workloadKindText(object)}</span>}
    >
      <div class="meters">
        <Meter label={isBatch ? 'Complete' : 'Ready'} {...share(done)} tone={toneOf(health?.state)} />
        {updated !== undefined && <Meter label="On the current version" {...share(updated)} />}
      </div>
      <Facts
        of={{
          Duration: isBatch && status?.startTime && (
            <Duration
              from={status.startTime}
              to={status.completionTime ?? conditionOf(status.conditions, 'Failed')?.lastTransitionTime}
            />
          ),
          'Failed attempts': status?.failed || undefined,
          Autoscaling: spec?.scale && `${spec.scale.min} to ${counted(spec.scale.max, 'task')}`,
          Queue: nameLink('Queue', spec?.queue),
          'Starts after': spec?.after?.map(({ job }) => nameLink('Job', job, address.namespace)),
        }}
      />
    </Card>
  );
}
