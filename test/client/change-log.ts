/**
 * An informer handler that rebuilds the collection from change events alone. It records a fault for any event
 * that is inconsistent with that state, which reveals lost, duplicated or reordered events.
 */
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Change } from '../../client/informer.ts';

export class ChangeLog<T extends KubeObject> {
  /** The events in arrival order: `+name` (added), `~name` (updated), `-name` (deleted). */
  readonly lines: string[] = [];
  /** Descriptions of events that were inconsistent with earlier events. */
  readonly faults: string[] = [];
  readonly picture = new Map<string, T>();

  readonly handler = (change: Change<T>): void => {
    const { type, object } = change;
    const key = keyOf(object);
    const known = this.picture.get(key);
    const { name, uid, resourceVersion } = object.metadata;
    this.lines.push(`${{ added: '+', updated: '~', deleted: '-' }[type]}${name}`);
    if (type === 'added' && known) this.faults.push(`${key} added twice`);
    if (type !== 'added' && known?.metadata.uid !== uid) this.faults.push(`${key} ${type} but is not there`);
    if (type === 'updated') {
      if (change.old !== known) this.faults.push(`${key} updated from a state never shown`);
      if (known?.metadata.resourceVersion === resourceVersion) this.faults.push(`${key} updated to itself`);
    }
    if (type === 'deleted') this.picture.delete(key);
    else this.picture.set(key, object);
  };
}

/**
 * Returns the sorted key, UID and resource version of each object, for comparing two views of a collection.
 */
export function versionsOf(objects: Iterable<KubeObject>): string[] {
  return [...objects]
    .map((object) => `${keyOf(object)} ${object.metadata.uid} ${object.metadata.resourceVersion}`)
    .sort();
}
