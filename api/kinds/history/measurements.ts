/** What was measured over the last day, as `GET /measurements` answers: the API server keeps it, `gantry top --from` and the dashboard show it. */

/** What there are measurements of. */
export const measuredThings = ['cluster', 'node', 'queue', 'namespace', 'job', 'task'] as const;
export type MeasuredThing = (typeof measuredThings)[number];

/** CPU in thousandths of a core, memory in bytes. `Least` and `Most` are those of a step, which the plain name is the mean of. */
export type Measure =
  | `${'cpu' | 'memory'}${'' | 'Least' | 'Most' | 'Requests' | 'Limits' | 'Room'}`
  | 'pending'
  | 'running'
  | 'succeeded'
  | 'failed'
  | 'unknown';

export interface MeasuredSeries {
  /** Of jobs and tasks. */
  namespace?: string;
  name: string;
  /** A value for each of the times; null where nothing was measured. */
  values: Partial<Record<Measure, (number | null)[]>>;
}

export interface Measurements {
  of: MeasuredThing;
  /** Ends of the steps, in milliseconds since 1970: minutes apart in the last hours, ten minutes before. */
  times: number[];
  series: MeasuredSeries[];
}
