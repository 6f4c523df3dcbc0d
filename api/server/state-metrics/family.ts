/**
 * Helpers for defining metric families that are derived from API objects. Names and labels match
 * kube-state-metrics where it has an equivalent, so that existing dashboards and alerts work.
 */

import { type Labels, type MetricType, sampleLine } from '../../../lib/prometheus-text.ts';
import type { Condition } from '../../meta/conditions.ts';
import type { OwnerReference } from '../../meta/object-meta.ts';

/** A sample value. If it is undefined or NaN, the series is omitted. */
type Value = number | boolean | undefined;
export type Sample = readonly [labels: Labels, value: Value];

export interface Family<T> {
  name: string;
  help: string;
  type: MetricType;
  /** Returns the object's samples. The caller adds the common labels, such as namespace and name. */
  read: (object: T) => Iterable<Sample>;
}

/** Defines a gauge with one series per object. */
export function gauge<T>(name: string, help: string, read: (object: T) => Value): Family<T> {
  return { name, help, type: 'gauge', read: (object) => [[{}, read(object)]] };
}

export function gauges<T>(name: string, help: string, read: (object: T) => Iterable<Sample>): Family<T> {
  return { name, help, type: 'gauge', read };
}

/**
 * Formats an object's samples for one family, without the HELP and TYPE header. `common` holds the labels
 * that identify the object.
 */
export function linesOf<T>({ name, read }: Family<T>, object: T, common: Labels): string {
  let lines = '';
  for (const [labels, value] of read(object)) {
    if (value === undefined || Number.isNaN(value)) continue;
    lines += sampleLine(name, { ...common, ...labels }, Number(value));
  }
  return lines;
}

/** Returns a metric sample whose labels identify the owner of an object. */
export function ownerSamples(owner: OwnerReference | undefined): Sample[] {
  return [[{ owner_kind: owner?.kind, owner_name: owner?.name, owner_is_controller: owner && 'true' }, 1]];
}

/** Converts a timestamp to seconds since the Unix epoch. */
export function seconds(time: string | undefined): number | undefined {
  return time === undefined ? undefined : Date.parse(time) / 1000;
}

/** Yields one series per possible state, with the value 1 for the current state and 0 for the others. */
export function* oneOf(label: string, all: readonly string[], is: string | undefined): Generator<Sample> {
  for (const each of all) yield [{ [label]: each }, each === is];
}

export const conditionStatuses = ['true', 'false', 'unknown'] as const;

export function* conditionSamples(conditions: readonly Condition[] = []): Generator<Sample> {
  for (const { type, status } of conditions)
    for (const each of conditionStatuses)
      yield [{ condition: type, status: each }, each === status.toLowerCase()];
}
