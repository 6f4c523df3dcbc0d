/** A table. On a phone each row becomes a block with labeled values, so that no column is cut off. */
import type { ComponentChildren } from 'preact';
import { isBlank } from './panels.tsx';

export interface TableColumn<T> {
  name: string;
  cell: (row: T) => ComponentChildren;
  /** `title` and `badge` make up the first line on a phone. `text` is prose, and `tools` are buttons. */
  role?: 'title' | 'badge' | 'text' | 'tools' | undefined;
  /** The value of `Order.sort` that sorts by this column. Unset if the column is not sortable. */
  sort?: string | undefined;
}

export interface Order {
  sort: string;
  descending: boolean;
}

interface TableProps<T> {
  columns: readonly TableColumn<T>[];
  rows: readonly T[];
  keyOf?: (row: T) => string;
  order?: Order;
  onOrder?: (order: Order) => void;
}

/** Columns that are blank in every row are left out, unless the rows are sorted by them. */
export function Table<T>({ columns, rows, keyOf, order, onOrder }: TableProps<T>) {
  const shown = columns
    .map((column) => ({
      ...column,
      cells: rows.map(column.cell),
      isSorted: order !== undefined && order.sort === column.sort,
    }))
    .filter(({ cells, isSorted }) => isSorted || !cells.every(isBlank));
  const direction = order?.descending ? 'descending' : 'ascending';
  return (
    <div class="table">
      <table class={onOrder ? 'sortable' : undefined}>
        <thead>
          <tr>
            {shown.map(({ name, sort, role, isSorted }) => (
              <th key={name} scope="col" aria-sort={isSorted ? direction : undefined}>
                {sort && onOrder ? (
                  <button
                    type="button"
                    onClick={() => onOrder({ sort, descending: isSorted && !order?.descending })}
                  >
                    {name}
                  </button>
                ) : (
                  <span class={role === 'tools' ? 'visually-hidden' : undefined}>{name}</span>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <tr key={keyOf?.(row) ?? at}>
              {shown.map(({ name, role, cells }) => (
                <td key={name} class={role} data-label={role ? undefined : name}>
                  {cells[at]}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
