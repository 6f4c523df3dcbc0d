/** What an edit would do: the diff, conflicts with other changes, and the scheduler's plan. */
import type { EditReview, PlanSummary } from '../../protocol/http.ts';
import { Diff } from '../ui/code.tsx';
import { Empty, Notice } from '../ui/panels.tsx';
import { Status } from '../ui/status.tsx';
import { Table } from '../ui/table.tsx';
import { counted } from '../ui/units.ts';

const maxPlacements = 20;

export function Review({ of: { diff, conflicts, warnings, plan } }: { of: EditReview }) {
  return (
    <>
      {conflicts.length > 0 && (
        <Notice type="warning">
          Someone else changed {conflicts.join(', ')} while you were editing. Applying overwrites their
          change.
        </Notice>
      )}
      {warnings.map((warning) => (
        <Notice key={warning} type="warning">
          {warning}
        </Notice>
      ))}
      {diff.length === 0 ? (
        <Empty title="Nothing would change">The stored object already has these values.</Empty>
      ) : (
        <Diff lines={diff} />
      )}
      {plan && <Plan of={plan} />}
    </>
  );
}

function Plan({ of: { created, kept, terminated, queued, pending, placements } }: { of: PlanSummary }) {
  return (
    <>
      <h3>Scheduler's plan</h3>
      <p>{`${counted(created, 'task')} would be created, ${terminated} terminated and ${kept} left unchanged.`}</p>
      {pending > 0 && <Notice type="warning">{counted(pending, 'task')} would stay pending.</Notice>}
      {queued > 0 && <Notice type="warning">{counted(queued, 'more task')} would wait in the queue.</Notice>}
      {placements.length > 0 && (
        <Table
          rows={placements.slice(0, maxPlacements)}
          columns={[
            {
              name: 'Node',
              role: 'title',
              cell: ({ node }) => node ?? <Status state="Degraded" text="No node fits" />,
            },
            { name: 'Tasks', cell: ({ tasks }) => tasks },
            { name: 'Note', role: 'text', cell: ({ note }) => note },
          ]}
        />
      )}
      {placements.length > maxPlacements && (
        <p class="quiet">And {counted(placements.length - maxPlacements, 'more node')}.</p>
      )}
    </>
  );
}
