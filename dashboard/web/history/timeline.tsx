/** Lists the entries of `gantry timeline`, newest first. */
import type { TimelineEntry } from '../../../api/kinds/history/journal-entry.ts';
import { healthStates } from '../../../api/meta/health.ts';
import { ObjectLink } from '../ui/object-link.tsx';
import { Empty } from '../ui/panels.tsx';
import { Status } from '../ui/status.tsx';
import { Table } from '../ui/table.tsx';
import { timeText } from '../ui/time-text.ts';
import type { Range } from './range.ts';

const maxShown = 100;

export function Timeline({ items, range }: { items: readonly TimelineEntry[]; range: Range }) {
  const within = items
    .filter(({ time }) => Date.parse(time) >= range.fromMs - 1000 && Date.parse(time) <= range.toMs)
    .reverse();
  if (within.length === 0) return <Empty title="Nothing was recorded in this period" />;
  return (
    <>
      <Table
        rows={within.slice(0, maxShown)}
        columns={[
          { name: 'Time', cell: ({ time }) => timeText(Date.parse(time), 'full') },
          { name: 'Object', role: 'title', cell: (entry) => <ObjectLink to={entry} /> },
          {
            name: 'Event',
            role: 'badge',
            cell: ({ what, isWarning }) =>
              isWarning ? (
                <Status state={healthStates.find((state) => state === what) ?? 'Degraded'} text={what} />
              ) : (
                what
              ),
          },
          { name: 'Details', role: 'text', cell: ({ details }) => details },
        ]}
      />
      {within.length > maxShown && (
        <p class="quiet">
          Showing the last {maxShown} of {within.length}. Select a shorter time range to see the others.
        </p>
      )}
    </>
  );
}
