/** Computes the field-by-field differences between two versions of an object. Pure functions. */
import { splitAnnotations } from '../../api/kinds/health/reported-annotations.ts';
import { followedAnnotation } from '../../api/kinds/jobs/job-labels.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { isJsonObject, sameJson, sortedJson } from '../../lib/json.ts';
import type { Json } from '../apply/canonical-json.ts';
import { lastAppliedAnnotation } from '../apply/three-way-merge.ts';
import { withSettingsApart } from '../jobs/job-settings.ts';
import { secretSizes } from './secret-sizes.ts';

export interface Change {
  path: string;
  /** The previous value, or undefined if the field was not set. */
  before: unknown;
  after: unknown;
}

/**
 * Returns one change per differing field, ignoring status and server-managed metadata. Secret values are
 * replaced by their sizes.
 */
export function changesBetween(before: AnyObject, after: AnyObject): Change[] {
  const changes = differences(contentOf(before), contentOf(after));
  return after.kind === 'Secret' ? changes.map(withoutSecrets) : changes;
}

function contentOf({ status: _status, metadata, ...rest }: AnyObject): Json {
  const { labels = {} } = metadata;
  const { desired } = splitAnnotations(metadata.annotations);
  const { [lastAppliedAnnotation]: _applied, [followedAnnotation]: _followed, ...annotations } = desired;
  return { ...withSettingsApart(rest), metadata: { labels, annotations } } as Json;
}

/** Returns one change per differing field of two JSON values, with the values as they are. */
export function differences(before: unknown, after: unknown, path = ''): Change[] {
  if (sameJson(before, after)) return [];
  if (isJsonObject(before) && isJsonObject(after)) {
    const keys = new Set([...Object.keys(before), ...Object.keys(after)]);
    return [...keys].flatMap((key) =>
      differences(before[key], after[key], path === '' ? key : `${path}.${key}`),
    );
  }
  if (Array.isArray(before) && Array.isArray(after) && before.length === after.length)
    return before.flatMap((item, index) => differences(item, after[index], `${path}[${index}]`));
  return namedDifferences(before, after, path) ?? [{ path, before, after }];
}

/**
 * Compares lists of named items by name, so that one new variable does not show as a change of the whole `env`.
 * Returns undefined for other values, and if the order has changed.
 */
function namedDifferences(before: unknown, after: unknown, path: string): Change[] | undefined {
  const [old, next] = [before, after].map(itemsByName);
  if (!old || !next) return undefined;
  const [oldOrder, nextOrder] = [old, next].map((items) =>
    [...items.keys()].filter((name) => old.has(name) && next.has(name)),
  );
  if (!sameJson(oldOrder, nextOrder)) return undefined;
  const names = new Set([...old.keys(), ...next.keys()]);
  return [...names].flatMap((name) => differences(old.get(name), next.get(name), `${path}[${name}]`));
}

function itemsByName(list: unknown): Map<unknown, Json> | undefined {
  if (!Array.isArray(list)) return undefined;
  const named = list.filter(isJsonObject).filter(({ name }) => typeof name === 'string');
  const items = new Map(named.map(({ name, ...rest }) => [name, rest]));
  return items.size === list.length ? items : undefined;
}

function withoutSecrets({ path, before, after }: Change): Change {
  if (path !== 'data' && !path.startsWith('data.')) return { path, before, after };
  return { path, before: secretSizes(before), after: secretSizes(after) };
}

/**
 * A change between two long values is displayed starting this many characters before their first difference.
 */
const commonLength = 10;

/**
 * Formats a change on one line, such as `spec.replicas: 3 → 5`. Long values are cut to `longest` characters,
 * starting near the first difference.
 */
export function changeLine({ path, before, after }: Change, longest = 40): string {
  const texts = [formatValue(before), formatValue(after)] as const;
  const isLong = texts.some((text) => text.length > longest);
  const from = isLong ? Math.max(0, commonStart(...texts) - commonLength) : 0;
  const shown = texts.map(
    (text) =>
      `${from > 0 ? '…' : ''}${text.slice(from, from + longest)}${text.length > from + longest ? '…' : ''}`,
  );
  return `${path}: ${shown.join(' → ')}`;
}

function formatValue(value: unknown): string {
  if (value === undefined) return 'none';
  return typeof value === 'string' ? value.replaceAll('\n', '\\n') : sortedJson(value);
}

function commonStart(left: string, right: string): number {
  let length = 0;
  while (length < left.length && left[length] === right[length]) length++;
  return length;
}
