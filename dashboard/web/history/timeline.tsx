/** Lists the entries of `gantry timeline`, newest first. */

import type { TimelineEntry } from '../../../api/kinds/history/journal-entry.ts';
import { Table } from '../components.tsx';
import { addressOf } from '../routing.ts';
import { timeText } from '../time-text.ts';
import type { Range } from './range.ts';

const mostShown = 100;

export function Timeline({ items, range }: { items: readonly TimelineEntry[]; range: Range }) {
  const within = items
    .filter(({ time }) => Date.parse(time) >= range.fromMs - 1000 && Date.parse(time) <= range.toMs)
    .reverse();
  const form = range.toMs - range.fromMs > 12 * 3_600_000 ? 'both' : 'second';
  return (
    <>
      <h3>
        Timeline from {timeText(range.fromMs, form)} to {timeText(range.toMs, form)}
      </h3>
      <Table
        head={['Time', 'Object', 'What', 'Details']}
        rows={within.slice(0, mostShown).map((each) => (
          <tr
            key={`${each.time} ${each.kind} ${each.name} ${each.what}`}
            class={each.isWarning ? 'Warning' : ''}
          >
            <td class="time">{timeText(Date.parse(each.time), form)}</td>
            <td>
              <ObjectName of={each} />
            </td>
            <td>{each.what}</td>
            <td>{each.details}</td>
          </tr>
        ))}
      />
      {within.length > mostShown && (
        <p class="quiet">
          Showing the last {mostShown} of {within.length}. Select a shorter time range to see the others.
        </p>
      )}
    </>
  );
}

function ObjectName({ of: { kind, namespace, name } }: { of: TimelineEntry }) {
  const shown = `${kind.toLowerCase()}/${name}`;
  if (kind === 'Node') return <a href={addressOf('nodes', name)}>{shown}</a>;
  if (kind === 'Job' && namespace) return <a href={addressOf('jobs', namespace, name)}>{shown}</a>;
  if (kind === 'Task' && namespace) return <a href={addressOf('tasks', namespace, name)}>{shown}</a>;
  return <>{shown}</>;
}
