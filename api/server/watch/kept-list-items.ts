/**
 * Keeps the items of recent Pod lists in their converted form, so that a repeated list converts only the Pods that
 * have changed (design 0092).
 *
 * Invariant: every item shows an object that the watch cache has now, and the items take at most `maxBytes`. A full
 * cache admits nothing more, because a list that evicted its own first items would never find any.
 */
import { backgroundClock, type Clock } from '../../../lib/clock.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import type { Revision } from '../../store/store.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { ItemCache, ListItem } from '../responses/list-response.ts';
import type { KindCache, KindEvent, KindListener } from './kind-cache.ts';

const defaultMaxBytes = 256 * 1024 * 1024;
/** An estimate for a map entry, a buffer and the cells of a row. */
const overheadBytes = 400;
/** The items of a form are dropped after a period of this length without a list in that form. */
const unusedMs = 5 * 60_000;

interface Form {
  entries: Map<string, { viewRevision: Revision; item: ListItem }>;
  isUsed: boolean;
}

const byCache = new WeakMap<KindCache, KeptListItems>();

export function keptListItemsOf(cache: KindCache): KeptListItems {
  return getOrCreate(byCache, cache, () => new KeptListItems(cache, backgroundClock));
}

export class KeptListItems implements ItemCache, KindListener {
  readonly #cache: KindCache;
  readonly #clock: Clock;
  readonly #forms = new Map<string, Form>();
  #freeBytes: number;

  constructor(cache: KindCache, clock: Clock, maxBytes = defaultMaxBytes) {
    this.#cache = cache;
    this.#clock = clock;
    this.#freeBytes = maxBytes;
    cache.subscribe(this);
  }

  get(formId: string, object: CachedObject, convert: (object: CachedObject) => ListItem): ListItem {
    const form = this.#forms.get(formId) ?? this.#addForm(formId);
    form.isUsed = true;
    const { key, viewRevision } = object;
    const known = form.entries.get(key);
    if (known?.viewRevision === viewRevision) return known.item;
    const item = convert(object);
    if (this.#cache.get(key) === object && sizeOf(item) <= this.#freeBytes) {
      form.entries.set(key, { viewRevision, item });
      this.#freeBytes -= sizeOf(item);
    }
    return item;
  }

  onEvent({ object, previous }: KindEvent): void {
    if (!previous || previous.viewRevision === object.viewRevision) return;
    for (const form of this.#forms.values()) this.#drop(form, [object.key]);
  }

  onReset(): void {
    for (const form of this.#forms.values()) this.#drop(form, form.entries.keys());
  }

  #addForm(id: string): Form {
    const form: Form = { entries: new Map(), isUsed: true };
    const check = (): void => {
      if (form.isUsed) this.#clock.after(unusedMs, check);
      else {
        this.#drop(form, form.entries.keys());
        this.#forms.delete(id);
      }
      form.isUsed = false;
    };
    check();
    this.#forms.set(id, form);
    return form;
  }

  #drop({ entries }: Form, keys: Iterable<string>): void {
    for (const key of keys) {
      const entry = entries.get(key);
      if (entry) this.#freeBytes += sizeOf(entry.item);
      entries.delete(key);
    }
  }
}

function sizeOf({ json }: ListItem): number {
  return json.length + overheadBytes;
}
