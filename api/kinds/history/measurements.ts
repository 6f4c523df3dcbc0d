/**
 * The response of `GET /measurements`: the last day of resource metrics, which the API server retains and
 * `gantry top --from` and the dashboard display.
 */

/** The scopes for which metrics are recorded. */
export const measurementScopes = ['cluster', 'node', 'queue', 'namespace', 'job', 'task'] as const;
export type MeasurementScope = (typeof measurementScopes)[number];

/**
 * A metric name. CPU is in millicores and memory in bytes. The plain name is the mean over a time step,
 * `Least` and `Most` are its minimum and maximum, and `Room` is capacity.
 */
export type Measure =
  | `${'cpu' | 'memory'}${'' | 'Least' | 'Most' | 'Requests' | 'Limits' | 'Room'}`
  | 'pending'
  | 'running'
  | 'succeeded'
  | 'failed'
  | 'unknown';

export interface MeasuredSeries {
  /** Set for jobs and tasks. */
  namespace?: string;
  name: string;
  /** One value for each entry of `times`; null where there is no sample. */
  values: Partial<Record<Measure, (number | null)[]>>;
}

export interface Measurements {
  of: MeasurementScope;
  /**
   * The end of each time step, in Unix milliseconds. Steps are one minute long for recent hours, and ten
   * minutes for older data.
   */
  times: number[];
  series: MeasuredSeries[];
}
