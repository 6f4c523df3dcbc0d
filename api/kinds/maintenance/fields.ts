/** The fields that NodeMaintenance and NodeHealthCheck have in common, and their validation. */
import Type, { type TArray, type TString } from 'typebox';
import { durationError, durationMs } from '../../../lib/duration.ts';
import type { Cause } from '../../meta/api-error.ts';
import { labelSelectorShape, list, withDefault } from '../shapes.ts';

const weekMs = 7 * 86_400_000;

export const nodeSelectorShape = withDefault(
  {
    ...labelSelectorShape,
    description: 'Selects nodes by their labels. By default, all nodes are selected.',
  },
  {},
);

export function hostCommand(description: string): TArray<TString> {
  const how = "It runs as root in the node's file system, without a shell.";
  return list(Type.String(), `${description} ${how}`, { minItems: 1 });
}

/** Validates the durations that are set. The keys are their field paths. */
export function durationCauses(durations: Record<string, string | undefined>): Cause[] {
  return Object.entries(durations).flatMap(([field, value]) => {
    if (value === undefined) return [];
    const message = durationError(value, weekMs);
    if (message !== undefined) return [{ field, message }];
    return durationMs(value)! < 1000 ? [{ field, message: `must be at least 1s, got ${value}` }] : [];
  });
}

export function nodeCountCauses(field: string, value: number | string): Cause[] {
  const amount = Number.parseInt(String(value), 10);
  const isValid = amount > 0 && (typeof value === 'number' || amount <= 100);
  return isValid ? [] : [{ field, message: `must be at least 1, or from 1% to 100%, got ${value}` }];
}
