/** The page of a job: its status, tasks, scheduling explanation, logs and events. */
import { readiness } from '../../api/kinds/jobs/job-state.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { Actions } from './actions.tsx';
import { JobBar } from './bars.tsx';
import { Loaded } from './components.tsx';
import { Events } from './events.tsx';
import { HistoryView } from './history/history.tsx';
import { usePolled, usePolledList } from './polled.ts';
import { Tasks } from './tasks.tsx';
import { Why } from './why.tsx';

export function JobPage({ namespace, name }: { namespace: string; name: string }) {
  const path = `/apis/gantry.dev/v1/namespaces/${namespace}`;
  const labelSelector = `gantry.dev/job=${name}`;
  const job = usePolled<Job>(`${path}/jobs/${name}`);
  const isQueued = conditionOf(job.data?.status.conditions, 'Admitted')?.status === 'False';
  const hasPending = (job.data?.status.pending ?? 0) > 0;
  return (
    <>
      <h1>
        {namespace}/{name}
      </h1>
      <Loaded of={job}>
        {(found) => (
          <>
            <JobBar job={found} />
            <p>{[found.status.phase, `${readiness(found)} tasks`, ...messagesOf(found)].join(' · ')}</p>
          </>
        )}
      </Loaded>
      {job.data && (
        <Actions
          target={`job/${name}`}
          namespace={namespace}
          replicas={job.data.spec.replicas}
          without={inapplicableActions(job.data)}
        />
      )}
      {isQueued && <Why path={`/why/${namespace}/job/${name}`} />}
      {!isQueued && hasPending && <WhyUnplaced {...{ namespace, labelSelector }} path={`${path}/tasks`} />}
      <HistoryView of="job" namespace={namespace} name={name} target={`job/${name}`}>
        <Tasks path={`${path}/tasks`} labelSelector={labelSelector} />
      </HistoryView>
      {job.data && <Events path={`/api/v1/namespaces/${namespace}/events`} uid={job.data.metadata.uid} />}
    </>
  );
}

/** If the job has unscheduled tasks, explains why the first of them is pending. */
function WhyUnplaced({
  path,
  namespace,
  labelSelector,
}: Record<'path' | 'namespace' | 'labelSelector', string>) {
  const fieldSelector = 'status.phase=Pending,spec.nodeName=';
  const unplaced = usePolledList<Task>(
    path,
    { labelSelector, fieldSelector, limit: '1' },
    { properties: [] },
  );
  const name = unplaced.data?.items[0]?.metadata.name;
  return name === undefined ? null : <Why key={name} path={`/why/${namespace}/${name}`} />;
}

/**
 * Returns the action buttons to hide on a job's page. `scale` is hidden unless the job is a service job.
 * `promote` is hidden unless a canary update is waiting with its canary tasks ready.
 */
function inapplicableActions({ spec, status }: Job): string[] {
  const isWaiting = conditionOf(status.conditions, 'Progressing')?.reason === 'CanariesReady';
  return [...(spec.type === 'Service' ? [] : ['scale']), ...(isWaiting ? [] : ['promote'])];
}

function messagesOf({ status }: Job): string[] {
  return (status.conditions ?? []).flatMap(({ type, message }) =>
    ['Admitted', 'Progressing', 'Failed', 'Complete', 'Reverted'].includes(type) && message ? [message] : [],
  );
}
