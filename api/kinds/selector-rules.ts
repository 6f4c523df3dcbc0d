/** Validates label selectors in specs, and label key lists such as `matchLabelKeys`. */
import { type Cause, causeIf } from '../meta/api-error.ts';
import type { LabelSelector } from '../meta/label-selector.ts';
import { labelValueError, qualifiedNameError } from '../meta/names.ts';

export function validateSelector(selector: LabelSelector | undefined, path: string): Cause[] {
  const { matchLabels = {}, matchExpressions = [] } = selector ?? {};
  return [
    ...Object.entries(matchLabels).flatMap(([key, value]) =>
      causeIf(`${path}.matchLabels[${key}]`, qualifiedNameError(key) ?? labelValueError(value)),
    ),
    ...matchExpressions.flatMap(({ key, operator, values = [] }, index) => {
      const field = `${path}.matchExpressions[${index}]`;
      const isList = operator === 'In' || operator === 'NotIn';
      return [
        ...causeIf(`${field}.key`, qualifiedNameError(key)),
        ...causeIf(
          `${field}.values`,
          isList && values.length === 0 && 'must be specified when operator is In or NotIn',
        ),
        ...causeIf(
          `${field}.values`,
          !isList && values.length > 0 && 'may not be specified when operator is Exists or DoesNotExist',
        ),
      ];
    }),
  ];
}

/**
 * Validates `matchLabelKeys` and similar lists: each key must be a valid label name that the selector does
 * not already use. An expression with a single value does not count, because the API server adds such an
 * expression for each key of a Pod.
 */
export function labelKeyClashes(
  keys: readonly string[],
  selector: LabelSelector | undefined,
  path: string,
): Cause[] {
  if (keys.length === 0) return [];
  if (!selector) return [{ field: path, message: 'may not be set without labelSelector' }];
  const taken = new Set([
    ...Object.keys(selector.matchLabels ?? {}),
    ...(selector.matchExpressions ?? []).flatMap(({ key, values }) => (values?.length === 1 ? [] : key)),
  ]);
  return keys.flatMap((key, index) =>
    causeIf(
      `${path}[${index}]`,
      qualifiedNameError(key) ??
        (taken.has(key)
          ? `key "${key}" is already in labelSelector; a key may not appear in both places`
          : undefined),
    ),
  );
}
