/**
 * Parses the node and task lists of the openb traces for the GPU benchmarks. Tasks with equal resource requests
 * share one `GpuShape` object, so that the object can serve as a cache key.
 */
import { parseCsv } from '../../../scheduler/sim/csv.ts';
import {
  type GpuNode,
  type GpuShape,
  openbNode,
  openbNodeColumns,
  openbShape,
  openbTaskColumns,
} from '../../../scheduler/sim/openb.ts';

/** Parses a node list. If a line is invalid, throws ApiError BadRequest with the line number. */
export function openbNodes(text: string, file: string): GpuNode[] {
  const table = parseCsv(text, { file, known: openbNodeColumns });
  table.require([...openbNodeColumns.numbers, ...openbNodeColumns.texts]);
  return table.rows.map((row) => openbNode(table, row));
}

/** Parses a task list in file order. If a line is invalid, throws ApiError BadRequest with the line number. */
export function openbTasks(text: string, file: string): GpuShape[] {
  const table = parseCsv(text, { file, known: openbTaskColumns });
  table.require(openbTaskColumns.numbers);
  const shapes = new Map<string, GpuShape>();
  return table.rows.map((row) => {
    const shape = openbShape(table, row);
    const key = JSON.stringify(shape);
    const known = shapes.get(key);
    if (!known) shapes.set(key, shape);
    return known ?? shape;
  });
}
