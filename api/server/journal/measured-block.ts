/**
 * Some steps of measurements of many things, as one value of the store: compressed text, the times in its first line, then a
 * line for each thing, so that who wants one thing reads no other. Pure but for the compression.
 */
import { promisify } from 'node:util';
import { deflateRaw, inflateRaw } from 'node:zlib';
import type { Measure } from '../../kinds/history/measurements.ts';

/** What one thing has at one time. */
export type Measured = Partial<Record<Measure, number>>;
/** By key: `namespace/name`, or `name`. */
export type Sample = ReadonlyMap<string, Measured>;

type Column = (number | null)[];
export type Columns = Partial<Record<Measure, Column>>;

export interface Block {
  times: number[];
  things: Map<string, Columns>;
}

export async function encodeBlock({ times, things }: Block): Promise<Buffer> {
  const lines = [...things].map(([key, columns]) => {
    // Most do not change within a block.
    const short = Object.entries(columns).map(([name, column]) => [
      name,
      column.every((value) => value === column[0]) ? column[0] : column,
    ]);
    return `${key}\t${JSON.stringify(Object.fromEntries(short))}`;
  });
  return promisify(deflateRaw)([JSON.stringify(times), ...lines].join('\n'));
}

export async function decodeBlock(
  value: Buffer,
  isWanted: (key: string) => boolean = () => true,
): Promise<Block> {
  const [head = '[]', ...lines] = (await promisify(inflateRaw)(value)).toString().split('\n');
  const times = JSON.parse(head) as number[];
  const things = new Map<string, Columns>();
  for (const line of lines) {
    const tab = line.indexOf('\t');
    const key = line.slice(0, tab);
    if (!isWanted(key)) continue;
    const short = JSON.parse(line.slice(tab + 1)) as Record<string, Column | number | null>;
    const columns = Object.entries(short).map(([name, column]) => [
      name,
      Array.isArray(column) ? column : times.map(() => column),
    ]);
    things.set(key, Object.fromEntries(columns));
  }
  return { times, things };
}

/** The block with one more time. */
export function withSample({ times, things }: Block, atMs: number, sample: Sample): Block {
  const next = new Map<string, Columns>();
  for (const key of new Set([...things.keys(), ...sample.keys()])) {
    const columns: Columns = things.get(key) ?? {};
    const values: Measured = sample.get(key) ?? {};
    const measures = new Set([...Object.keys(columns), ...Object.keys(values)]) as Set<Measure>;
    const longer: Columns = {};
    for (const measure of measures)
      longer[measure] = [...(columns[measure] ?? times.map(() => null)), values[measure] ?? null];
    next.set(key, longer);
  }
  return { times: [...times, atMs], things: next };
}

/** One step of what were several: the mean of what is used, with the least and the most; of all else, the last. */
function oneStepOf(columns: Columns, from: number, to: number): Measured {
  const within = (measure: Measure): number[] =>
    (columns[measure] ?? []).slice(from, to).filter((value) => value !== null);
  const step: Measured = {};
  for (const measure of Object.keys(columns) as Measure[]) {
    const values = within(measure);
    if (values.length === 0 || /(Least|Most)$/.test(measure)) continue;
    if (measure !== 'cpu' && measure !== 'memory') {
      step[measure] = values.at(-1)!;
      continue;
    }
    step[measure] = rounded(values.reduce((sum, value) => sum + value, 0) / values.length);
    step[`${measure}Least`] = Math.min(...values, ...within(`${measure}Least`));
    step[`${measure}Most`] = Math.max(...values, ...within(`${measure}Most`));
  }
  return step;
}

/** Three digits are all that anybody reads, and half as many bytes. */
export function rounded(value: number): number {
  return Number(value.toPrecision(3));
}

/** Steps of at least that length; each ends at the last of its times. */
export function inSteps({ times, things }: Block, stepMs: number): Block {
  const ends: number[] = [];
  for (const [at, timeMs] of times.entries()) {
    const next = times[at + 1];
    if (next === undefined || Math.floor(next / stepMs) !== Math.floor(timeMs / stepMs)) ends.push(at + 1);
  }
  const joined: Block = { times: ends.map((end) => times[end - 1]!), things: new Map() };
  for (const [key, columns] of things) {
    const shorter: Columns = {};
    for (const [step, end] of ends.entries()) {
      const values = Object.entries(oneStepOf(columns, ends[step - 1] ?? 0, end)) as [Measure, number][];
      for (const [measure, value] of values) (shorter[measure] ??= ends.map(() => null))[step] = value;
    }
    joined.things.set(key, shorter);
  }
  return joined;
}
