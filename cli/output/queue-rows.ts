/** Adapts the tables of `gantry get` to queues: a tree of queues, and the positions of waiting jobs. */
import type { Queue } from '../../api/kinds/resources.ts';
import { QueueTree } from '../../api/kinds/scheduling/queue-tree.ts';
import type { Table } from '../../operations/objects/table-source.ts';

/** Puts each queue below its parent, with its name indented. The rows must include whole objects. */
export function asQueueTree(table: Table): Table {
  const queues = table.rows.map(({ object }) => object as Queue);
  if (queues.every(({ spec }) => spec.parent === undefined)) return table;
  const rows = new QueueTree(queues).outline().map(({ queue, depth }) => {
    const [name, ...cells] = table.rows[queues.indexOf(queue)]!.cells;
    return { object: queue, cells: [`${'  '.repeat(depth)}${name}`, ...cells] };
  });
  return { ...table, rows };
}

/** If any job is queued, shows the columns POSITION and STARTS, which otherwise need `-o wide`. */
export function withQueuePositions(table: Table): Table {
  const at = table.columns.findIndex(({ name }) => name === 'Position');
  if (!table.rows.some(({ cells }) => cells[at])) return table;
  const columns = table.columns.map((column) =>
    ['Position', 'Starts'].includes(column.name) ? { ...column, priority: 0 } : column,
  );
  return { ...table, columns };
}
