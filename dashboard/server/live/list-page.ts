/** Filters, sorts and pages the objects of a list, so that the browser receives only the rows it shows. Pure. */

import { deployerLabel } from '../../../api/kinds/applications/application-names.ts';
import { traitsOf } from '../../../api/kinds/names.ts';
import type { Task } from '../../../api/kinds/resources.ts';
import { claimSourceOf } from '../../../api/kinds/tasks/task-claims.ts';
import { ownsJob } from '../../../api/kinds/traits.ts';
import { type Health, healthStates } from '../../../api/meta/health.ts';
import { type AnyObject, controllerOf } from '../../../api/meta/object-meta.ts';
import { isQuantity, parseQuantity } from '../../../api/meta/quantity.ts';
import { typeOf } from '../../protocol/kinds.ts';
import type { Cell, ListPage, ListQuery, Row } from '../../protocol/live.ts';
import { withShortTexts } from '../../protocol/short-texts.ts';
import { runningContainers } from '../../protocol/workloads.ts';
import type { Collection, Item } from './collection.ts';
import { type Column, columnsOf, type Surroundings } from './columns.ts';

interface Entry {
  type: string;
  item: Item;
  columns: Column[];
  health: Health | undefined;
}

type SortKey = string | number;

export function listPage(
  collections: readonly Collection[],
  { omitted, ...query }: ListQuery & Pick<ListPage, 'omitted'>,
  surroundings: Surroundings,
): Omit<ListPage, 'unreadable'> {
  const { search = '', state, limit = 50 } = query;
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  const found = collections
    .flatMap((collection) => {
      const [type, columns] = [typeOf(collection.resource), columnsOf(collection)];
      return [...collection.items.values()]
        .filter(
          ({ object }) => isSelected(object, query) && !omitted.includes(object.metadata.namespace ?? ''),
        )
        .map((item): Entry => ({ type, item, columns, health: surroundings.healthOf(item.object) }));
    })
    .filter((entry) => words.length === 0 || hasWords(entry, words, surroundings));
  const matching = state === undefined ? found : found.filter(({ health }) => health?.state === state);
  // If deletions have removed the requested page, show the last page instead.
  const lastOffset = Math.max(0, Math.ceil(matching.length / Math.max(1, limit)) - 1) * limit;
  const offset = Math.min(query.offset ?? 0, lastOffset);
  const shown = limit === 0 ? [] : sorted(matching, query, surroundings).slice(offset, offset + limit);
  const byState = Map.groupBy(found, ({ health }) => health?.state);
  const counts = healthStates.map((one) => [one, byState.get(one)?.length ?? 0] as const);
  return {
    columns: columnsOf(collections[0]!).map(({ name }) => name),
    rows: withShortTexts(shown.map((entry) => rowOf(entry, surroundings))),
    omitted,
    offset,
    total: matching.length,
    states: Object.fromEntries(counts.filter(([, count]) => count > 0)),
  };
}

function isSelected(object: AnyObject, query: ListQuery): boolean {
  const { owner, claim, template, withoutBackingJobs, withoutDeployers } = query;
  if (owner !== undefined && controllerOf(object)?.uid !== owner) return false;
  if (template !== undefined && object.spec?.['template'] !== template) return false;
  if (withoutBackingJobs && isBackingJob(object)) return false;
  if (withoutDeployers && object.metadata.labels?.[deployerLabel] !== undefined) return false;
  if (claim === undefined) return true;
  return (
    (object as Partial<Task>).spec?.volumes?.some(
      (volume) => claimSourceOf(object, volume)?.claimName === claim,
    ) ?? false
  );
}

export function isBackingJob(object: AnyObject): boolean {
  const owner = controllerOf(object);
  return object.apiVersion.startsWith('gantry.dev/') && owner !== undefined && ownsJob(traitsOf(owner));
}

function rowOf({ type, item, columns, health }: Entry, surroundings: Surroundings): Row {
  const { namespace, name, creationTimestamp: created } = item.object.metadata;
  const cells = columns.map(({ cellOf }) => cellOf(item, surroundings));
  const shell = type === 'tasks' ? runningContainers(item.object as Task)[0] : undefined;
  return { type, namespace, name, created, health, cells, shell };
}

function hasWords(
  { item, columns, health }: Entry,
  words: readonly string[],
  surroundings: Surroundings,
): boolean {
  const { namespace = '', name, labels = {} } = item.object.metadata;
  const cells = columns.map(({ cellOf }) => textOf(cellOf(item, surroundings)));
  const text = [`${namespace}/${name}`, health?.state, health?.reason, ...cells].join('\n').toLowerCase();
  const hasLabel = (word: string): boolean =>
    Object.entries(labels).some(([key, value]) => `${key}=${value}`.toLowerCase().includes(word));
  return words.every((word) => text.includes(word) || (word.includes('=') && hasLabel(word)));
}

function textOf(cell: Cell): string {
  if (typeof cell !== 'object') return String(cell);
  if ('health' in cell) return cell.health.state;
  if ('urls' in cell) return cell.urls.join(' ');
  return 'text' in cell ? cell.text : '';
}

const nameKeys = new WeakMap<Item, string>();

function sorted(
  entries: readonly Entry[],
  { sort = 'Name', descending }: ListQuery,
  surroundings: Surroundings,
): Entry[] {
  const keyed = entries.map((entry) => {
    const { item } = entry;
    const { name, namespace = '' } = item.object.metadata;
    if (!nameKeys.has(item)) nameKeys.set(item, naturalKey(`${name} ${namespace}`));
    return { entry, key: sortKey(sortCell(entry, sort, surroundings)), name: nameKeys.get(item)! };
  });
  keyed.sort((left, right) => compare(left.key, right.key) || compare(left.name, right.name));
  return (descending ? keyed.reverse() : keyed).map(({ entry }) => entry);
}

function sortCell({ item, columns, health }: Entry, sort: string, surroundings: Surroundings): Cell {
  const { namespace = '', creationTimestamp = '' } = item.object.metadata;
  const column = columns.find(({ name }) => name === sort);
  if (sort === 'Health' && health) return { health };
  if (column) return column.cellOf(item, surroundings);
  if (sort === 'Age') return -Date.parse(creationTimestamp) || 0;
  return sort === 'Namespace' ? namespace : '';
}

function sortKey(cell: Cell): SortKey {
  if (typeof cell === 'number') return cell;
  if (typeof cell === 'string')
    return /^\d+([KMGTP]i)?$/.test(cell) && isQuantity(cell)
      ? Number(parseQuantity(cell).nano)
      : naturalKey(cell);
  if ('time' in cell) return Date.parse(cell.time);
  if ('health' in cell) return healthStates.indexOf(cell.health.state);
  return 'amount' in cell ? cell.amount / (cell.of || 1) : naturalKey(textOf(cell));
}

/** Makes `n2` sort before `n10`. A collator does the same, but is too slow for 10,000 rows. */
function naturalKey(text: string): string {
  return text.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(12, '0'));
}

function compare(left: SortKey, right: SortKey): number {
  if (typeof left !== typeof right) return typeof left === 'number' ? -1 : 1;
  return left < right ? -1 : Number(left > right);
}
