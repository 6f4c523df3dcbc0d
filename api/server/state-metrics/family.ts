/**
 * Metrics that follow from objects: families of series, each read from one object after another. Names and labels are those of
 * kube-state-metrics where it has the same thing, so that published dashboards and alerts find what they ask for.
 */

import { type Labels, type MetricType, sampleLine } from '../../../lib/prometheus-text.ts';
import type { Condition } from '../../meta/conditions.ts';
import type { OwnerReference } from '../../meta/object-meta.ts';

/** Undefined, as false and no time at all: the series is not there. */
type Value = number | boolean | undefined;
export type Sample = readonly [labels: Labels, value: Value];

export interface Family<T> {
  name: string;
  help: string;
  type: MetricType;
  /** The labels that all series of an object have come with it. */
  read: (object: T) => Iterable<Sample>;
}

/** One series an object. */
export function gauge<T>(name: string, help: string, read: (object: T) => Value): Family<T> {
  return { name, help, type: 'gauge', read: (object) => [[{}, read(object)]] };
}

export function gauges<T>(name: string, help: string, read: (object: T) => Iterable<Sample>): Family<T> {
  return { name, help, type: 'gauge', read };
}

/** The lines of one family, without its head. `common`: labels of the object. */
export function linesOf<T>({ name, read }: Family<T>, object: T, common: Labels): string {
  let lines = '';
  for (const [labels, value] of read(object)) {
    if (value === undefined || Number.isNaN(value)) continue;
    lines += sampleLine(name, { ...common, ...labels }, Number(value));
  }
  return lines;
}

/** Whose an object is. */
export function ownerSamples(owner: OwnerReference | undefined): Sample[] {
  return [[{ owner_kind: owner?.kind, owner_name: owner?.name, owner_is_controller: owner && 'true' }, 1]];
}

/** Seconds since 1970. */
export function seconds(time: string | undefined): number | undefined {
  return time === undefined ? undefined : Date.parse(time) / 1000;
}

/** One series for each that a thing may be, 1 for the one that it is. */
export function* oneOf(label: string, all: readonly string[], is: string | undefined): Generator<Sample> {
  for (const each of all) yield [{ [label]: each }, each === is];
}

export const conditionStatuses = ['true', 'false', 'unknown'] as const;

export function* conditionSamples(conditions: readonly Condition[] = []): Generator<Sample> {
  for (const { type, status } of conditions)
    for (const each of conditionStatuses)
      yield [{ condition: type, status: each }, each === status.toLowerCase()];
}
