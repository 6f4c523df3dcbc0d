/** What an undo does besides writing the earlier content of an object. Pure functions. */
import { isOf } from '../../api/kinds/data-guards/guard.ts';
import { splitAnnotations } from '../../api/kinds/health/reported-annotations.ts';
import {
  Namespace,
  NodeMaintenance,
  PersistentVolume,
  PersistentVolumeClaim,
  VolumeBackup,
} from '../../api/kinds/resources.ts';
import { unconfirmedAnnotation } from '../../api/kinds/storage/volume-names.ts';
import type { ObjectMeta } from '../../api/meta/object-meta.ts';
import type { Change } from './ephemeral-data.ts';

/** Returns the labels and annotations that an undo writes. Those that describe stored data or health keep their live values. */
export function undoneMetadata({ now, wanted }: Change): Pick<ObjectMeta, 'labels' | 'annotations'> {
  const { labels } = wanted.metadata;
  const annotations = {
    ...splitAnnotations(wanted.metadata.annotations).desired,
    ...splitAnnotations(now?.metadata.annotations).reported,
  };
  if (!now)
    return isOf(wanted, PersistentVolume)
      ? { labels, annotations: { ...annotations, [unconfirmedAnnotation]: 'true' } }
      : { labels, annotations };
  // Keep a backup's live labels. If it was detached from its schedule, restoring that label could make it expire.
  if (isOf(wanted, VolumeBackup)) return { labels: now.metadata.labels, annotations };
  const isStorage = isOf(wanted, PersistentVolume) || isOf(wanted, PersistentVolumeClaim);
  return { labels, annotations: isStorage ? now.metadata.annotations : annotations };
}

export function recreationNotes({ now, wanted }: Change): string[] {
  if (now) return [];
  if (isOf(wanted, Namespace))
    return [
      `the namespace is empty; to get its objects and volumes back, run 'gantry restore FILE --namespace ${wanted.metadata.name}'`,
    ];
  if (isOf(wanted, NodeMaintenance))
    return ['the maintenance starts from the beginning, and updates its nodes again'];
  return [];
}
