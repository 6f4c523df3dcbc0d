/** The first page: what is wrong now and why, the applications, and the health of everything else in numbers. */
import type { HealthState } from '../../../api/meta/health.ts';
import type { Problem } from '../../protocol/http.ts';
import { workloadTypes } from '../../protocol/kinds.ts';
import type { ListQuery, Row } from '../../protocol/live.ts';
import { DeployLink } from '../applications/application-view.tsx';
import { useLive } from '../data/live.ts';
import { withQuery } from '../data/request.ts';
import { ObjectList } from '../lists/object-list.tsx';
import { OmittedNamespaces } from '../lists/omitted-namespaces.tsx';
import { useNamespace } from '../state/preferences.ts';
import { addressOf, objectAddress } from '../state/routing.ts';
import { ObjectLink } from '../ui/object-link.tsx';
import { Card, Empty, Loaded, Notice } from '../ui/panels.tsx';
import { Status } from '../ui/status.tsx';
import type { TableColumn } from '../ui/table.tsx';
import { Duration } from '../ui/time.tsx';
import { counted, countText } from '../ui/units.ts';
import { deployHint, withLogLinks } from '../workloads/workload-view.tsx';
import { Remedies } from './diagnosis.tsx';
import { UsageCard } from './usage-card.tsx';

export function OverviewPage() {
  const namespace = useNamespace();
  const found = useLive('problems', { namespace });
  const workloads = { types: workloadTypes, withoutBackingJobs: true, namespace };
  if (found.error?.reason === 'Forbidden' && namespace === undefined)
    return (
      <Empty title="Choose a namespace">
        You do not have permission to see all namespaces. Enter yours at the top of the page.
      </Empty>
    );
  return (
    <>
      <Card
        title="Problems"
        tools={
          found.data?.total ? <span class="quiet">{counted(found.data.total, 'root cause')}</span> : undefined
        }
      >
        <Loaded of={found}>
          {({ problems, total, unreadable, omitted, warnings }) => (
            <>
              <OmittedNamespaces names={omitted} />
              {warnings.map((warning) => (
                <Notice key={warning} type="warning">
                  The list may be incomplete: {warning}
                </Notice>
              ))}
              {total === 0 && (
                <Notice type="success">
                  No problems found in {omitted.length + warnings.length > 0 && 'the rest of '}
                  {namespace ? `namespace ${namespace}` : 'the cluster'}.
                </Notice>
              )}
              <ol class="items">
                {problems.map((problem) => (
                  <ProblemItem key={JSON.stringify(problem.object)} of={problem} />
                ))}
              </ol>
              {total > problems.length && (
                <p class="quiet">
                  And {countText(total - problems.length)} more. Choose a namespace, or run{' '}
                  <code>gantry why</code>.
                </p>
              )}
              {unreadable.length > 0 && (
                <p class="quiet">Not checked, because you may not list them: {unreadable.join(', ')}.</p>
              )}
            </>
          )}
        </Loaded>
      </Card>
      <Applications key={namespace} namespace={namespace} />
      <UsageCard />
      <div class="tiles">
        <Tile title="Workloads" page="workloads" query={workloads} />
        <Tile title="Tasks" page="tasks" query={{ types: ['tasks'], namespace }} />
        <Tile
          title="Volumes"
          page="persistentvolumeclaims"
          query={{ types: ['persistentvolumeclaims'], namespace }}
        />
        <Tile title="Nodes" page="nodes" query={{ types: ['nodes'] }} />
      </div>
      <Card title="Workloads">
        <ObjectList
          key={namespace}
          noun="workloads"
          query={{ ...workloads, withoutDeployers: true, limit: 10 }}
          hint={deployHint}
          columns={withLogLinks}
        />
      </Card>
    </>
  );
}

function Applications({ namespace }: { namespace: string | undefined }) {
  const query = { types: ['applications'], namespace };
  const { data, error } = useLive('list', { ...query, limit: 0 });
  if (error?.reason === 'Forbidden') return null;
  // The problems above have the messages.
  const withoutMessages = (column: TableColumn<Row>): TableColumn<Row> =>
    column.role === 'title'
      ? { ...column, cell: (row) => <a href={objectAddress(row)}>{row.name}</a> }
      : column;
  return (
    <Card title="Applications" tools={<DeployLink look="small" />}>
      {data?.total === 0 ? (
        <p class="quiet">No applications yet.</p>
      ) : (
        <ObjectList
          noun="applications"
          query={{ ...query, limit: 10 }}
          columns={(all) =>
            all.filter(({ name }) => name !== 'Release' && name !== 'Age').map(withoutMessages)
          }
        />
      )}
    </Card>
  );
}

function ProblemItem({
  of: { object, health, cause, certainty, affected, affectedCount, remedies },
}: {
  of: Problem;
}) {
  return (
    <li>
      <div class="row">
        <Status state={health.state} />
        <h3>
          <ObjectLink to={object} />
        </h3>
        <span class="quiet">
          {object.namespace && `in namespace ${object.namespace} `}
          {health.since && (
            <>
              for <Duration from={health.since} />
            </>
          )}
        </span>
      </div>
      <p>
        {cause} · <ObjectLink to={object} text="See the evidence" />
      </p>
      {certainty && certainty !== 'Known' && (
        <p class="quiet">The root cause is {certainty.toLowerCase()}.</p>
      )}
      {affectedCount > 0 && (
        <div class="row">
          <span class="quiet">Also affects</span>
          {affected.map((link) => (
            <ObjectLink key={JSON.stringify(link.object)} to={link.object} />
          ))}
          {affectedCount > affected.length && (
            <span class="quiet">and {countText(affectedCount - affected.length)} more</span>
          )}
        </div>
      )}
      {/* The last remedy is always `gantry why`, whose answer is on the object's page. */}
      <Remedies of={remedies.slice(0, -1)} />
    </li>
  );
}

function Tile({ title, page, query }: { title: string; page: string; query: ListQuery }) {
  const counts = useLive('list', { ...query, limit: 0 });
  if (counts.error?.reason === 'Forbidden') return null;
  return (
    <div class="card tile">
      <a href={addressOf(page)}>
        {title}
        <strong>{counts.data && countText(counts.data.total)}</strong>
      </a>
      <Loaded of={counts}>
        {({ states }) => (
          <div class="row">
            {Object.entries(states).map(([state, count]) => (
              <a key={state} href={withQuery(addressOf(page), { state })}>
                <Status state={state as HealthState} text={`${countText(count)} ${state}`} />
              </a>
            ))}
          </div>
        )}
      </Loaded>
    </div>
  );
}
