/** Turns the rows that the server sends into the columns of a table. */
import type { ComponentChildren } from 'preact';
import type { Cell, ListPage, Row } from '../../protocol/live.ts';
import { objectAddress } from '../state/routing.ts';
import { Meter } from '../ui/meter.tsx';
import { ObjectLink } from '../ui/object-link.tsx';
import { needsExplanation, Status } from '../ui/status.tsx';
import type { TableColumn } from '../ui/table.tsx';
import { Duration, RelativeTime } from '../ui/time.tsx';
import { amountText, percent } from '../ui/units.ts';
import { Urls } from '../ui/urls.tsx';

export function cellContent(cell: Cell | undefined): ComponentChildren {
  if (typeof cell !== 'object') return cell;
  if ('time' in cell) return <RelativeTime time={cell.time} />;
  if ('link' in cell) return <ObjectLink to={cell.link} text={cell.text} />;
  if ('health' in cell) return <Status state={cell.health.state} />;
  if ('urls' in cell) return <Urls of={cell.urls} total={cell.total} />;
  const { resource, amount, of } = cell;
  const text = amountText(resource, amount);
  return of ? <Meter text={`${text} (${percent(amount / of)})`} part={amount / of} /> : text;
}

export function rowColumns({ columns, rows }: ListPage, withNamespace: boolean): TableColumn<Row>[] {
  const own = columns.map((name, at): TableColumn<Row> => {
    return {
      name,
      sort: name,
      role: rows.some(({ cells }) => isLong(cells[at])) ? 'text' : undefined,
      cell: ({ cells }) => cellContent(cells[at]),
    };
  });
  const namespace: TableColumn<Row> = {
    name: 'Namespace',
    sort: 'Namespace',
    cell: (row) => withNamespace && row.namespace,
  };
  if (rows[0]?.type === 'events') return eventColumns(own, namespace);
  return [
    { name: 'Name', sort: 'Name', role: 'title', cell: (row) => <Name of={row} /> },
    ...(rows.some(({ health }) => health) ? [healthColumn] : []),
    namespace,
    ...own,
    { name: 'Age', sort: 'Age', cell: ({ created }) => created && <Duration from={created} /> },
  ];
}

function isLong(cell: Cell | undefined): boolean {
  return typeof cell === 'object' ? 'urls' in cell : typeof cell === 'string' && cell.length > 28;
}

const healthColumn: TableColumn<Row> = {
  name: 'Health',
  sort: 'Health',
  role: 'badge',
  cell: ({ health }) => <Status state={health?.state} />,
};

function Name({ of: row }: { of: Row }) {
  return (
    <>
      <a href={objectAddress(row)}>{row.name}</a>
      {needsExplanation(row.health) && <small>{row.health.message || row.health.reason}</small>}
    </>
  );
}

/** An event's name means nothing to users, so its reason and type replace the Name and Health columns. */
function eventColumns(
  [reason, type, ...others]: TableColumn<Row>[],
  namespace: TableColumn<Row>,
): TableColumn<Row>[] {
  return [
    {
      ...reason!,
      role: 'title',
      cell: (row) => <a href={objectAddress(row)}>{reason!.cell(row) || row.name}</a>,
    },
    {
      ...type!,
      role: 'badge',
      cell: (row) =>
        type!.cell(row) === 'Warning' ? <Status state="Degraded" text="Warning" /> : type!.cell(row),
    },
    namespace,
    ...others,
  ];
}
