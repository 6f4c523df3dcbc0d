/** The start page: pending tasks, jobs, workflows, cron jobs and Mesos frameworks. */
import { useState } from 'preact/hooks';
import { readiness } from '../../api/kinds/jobs/job-state.ts';
import type { CronJob, Framework, Job, Workflow } from '../../api/kinds/resources.ts';
import { phaseCounts } from '../../api/kinds/workflows/step-summaries.ts';
import type { ObjectList } from '../../api/meta/object-meta.ts';
import { JobBar } from './bars.tsx';
import { Listed, Table } from './components.tsx';
import { connection } from './framework-page.tsx';
import { useNamespace } from './namespace.ts';
import { Waiting } from './pending-tasks.tsx';
import { type Polled, usePolledList } from './polled.ts';
import { addressOf } from './routing.ts';

/**
 * Poll intervals for the cluster-wide lists on the jobs page. These lists are polled less often than single
 * objects. The lists of CronJobs, Workflows and Mesos frameworks use the longer of the two intervals.
 */
const everyMs = 8000;
const seldomMs = 20_000;

/**
 * The object fields to request from the server for each kind. Only the fields that the kind's table displays
 * are requested.
 */
const jobs = {
  everyMs,
  properties: [
    'spec',
    'type',
    'replicas',
    'scale',
    'min',
    'max',
    'completions',
    'parallelism',
    'completionMode',
    'status',
    'phase',
    'nodes',
    'readyReplicas',
    'succeeded',
    'running',
    'pending',
    'unknown',
  ],
};
const workflows = { everyMs: seldomMs, properties: ['status', 'steps', 'phase'] };
const cronJobs = {
  everyMs: seldomMs,
  properties: ['spec', 'schedule', 'timeZone', 'suspend', 'status', 'nextScheduleTime', 'active'],
};
const frameworks = { everyMs: seldomMs, properties: ['spec', 'roles', 'status', 'tasks', 'connected'] };

export function Jobs() {
  const [wanted, setWanted] = useState('');
  const [namespace, choose] = useNamespace();
  const api = `/apis/gantry.dev/v1${namespace && `/namespaces/${encodeURIComponent(namespace)}`}`;
  const isWanted = ({ metadata }: { metadata: { name: string; namespace?: string } }): boolean =>
    `${metadata.namespace}/${metadata.name}`.includes(wanted);
  // List requests normally return a limited number of objects. Remove that limit while the user is searching,
  // so that the search covers all objects.
  const query: Record<string, string> = wanted === '' ? {} : { limit: '0' };
  return (
    <>
      <p class="choices narrowing">
        <input
          type="search"
          placeholder="namespace or name"
          aria-label="Filter by name"
          onInput={({ currentTarget }) => setWanted(currentTarget.value)}
        />
        <label for="namespace">Namespace</label>
        <input
          id="namespace"
          placeholder="all"
          defaultValue={namespace}
          onChange={({ currentTarget }) => choose(currentTarget.value.trim())}
        />
      </p>
      <Waiting api={api} everyMs={everyMs} />
      <h2>Jobs</h2>
      <Listed of={usePolledList<Job>(`${api}/jobs`, query, jobs)}>
        {(items) => (
          <Table
            head={['Name', 'Type', 'Ready', '', 'Status']}
            rows={items.filter(isWanted).map((job) => <JobRow key={job.metadata.uid} job={job} />)}
          />
        )}
      </Listed>
      <Workflows of={usePolledList<Workflow>(`${api}/workflows`, query, workflows)} isWanted={isWanted} />
      <CronJobs of={usePolledList<CronJob>(`${api}/cronjobs`, query, cronJobs)} isWanted={isWanted} />
      <Frameworks of={usePolledList<Framework>(`${api}/frameworks`, query, frameworks)} isWanted={isWanted} />
    </>
  );
}

function JobRow({ job }: { job: Job }) {
  const { name, namespace = '' } = job.metadata;
  return (
    <tr>
      <td>
        <a href={addressOf('jobs', namespace, name)}>
          {namespace}/{name}
        </a>
      </td>
      <td>{job.spec.type}</td>
      <td class="number">{readiness(job)}</td>
      <td>
        <JobBar job={job} />
      </td>
      <td>{job.status.phase ?? 'Pending'}</td>
    </tr>
  );
}

interface Selected<T> {
  of: Polled<ObjectList<T>>;
  isWanted: (object: T) => boolean;
}

function Workflows({ of, isWanted }: Selected<Workflow>) {
  if (!of.data?.items.some(isWanted)) return null;
  return (
    <>
      <h2>Workflows</h2>
      <Listed of={of}>
        {(items) => (
          <Table
            head={['Name', 'Steps', 'Status']}
            rows={items.filter(isWanted).map(({ metadata: { uid, name, namespace = '' }, status }) => (
              <tr key={uid}>
                <td>
                  <a href={addressOf('workflows', namespace, name)}>
                    {namespace}/{name}
                  </a>
                </td>
                <td>{phaseCounts(status.steps ?? [])}</td>
                <td>{status.phase ?? 'Pending'}</td>
              </tr>
            ))}
          />
        )}
      </Listed>
    </>
  );
}

function CronJobs({ of, isWanted }: Selected<CronJob>) {
  if (!of.data?.items.some(isWanted)) return null;
  return (
    <>
      <h2>Cron jobs</h2>
      <Listed of={of}>
        {(items) => (
          <Table
            head={['Name', 'Schedule', 'Next', 'Running']}
            rows={items.filter(isWanted).map(({ metadata: { uid, name, namespace }, spec, status }) => (
              <tr key={uid}>
                <td>
                  {namespace}/{name}
                </td>
                <td>{`${spec.schedule} ${spec.timeZone ?? 'UTC'}`}</td>
                <td>{spec.suspend ? 'suspended' : localTime(status.nextScheduleTime)}</td>
                <td class="number">{status.active?.length ?? 0}</td>
              </tr>
            ))}
          />
        )}
      </Listed>
    </>
  );
}

function Frameworks({ of, isWanted }: Selected<Framework>) {
  if (!of.data?.items.some(isWanted)) return null;
  return (
    <>
      <h2>Frameworks</h2>
      <Listed of={of}>
        {(items) => (
          <Table
            head={['Name', 'Roles', 'Tasks', 'Status']}
            rows={items.filter(isWanted).map(({ metadata: { uid, name, namespace = '' }, spec, status }) => (
              <tr key={uid}>
                <td>
                  <a href={addressOf('frameworks', namespace, name)}>
                    {namespace}/{name}
                  </a>
                </td>
                <td>{spec.roles.join(', ')}</td>
                <td class="number">{status.tasks}</td>
                <td>{connection(status)}</td>
              </tr>
            ))}
          />
        )}
      </Listed>
    </>
  );
}

function localTime(time: string | undefined): string {
  return time === undefined ? '' : new Date(time).toLocaleString();
}
