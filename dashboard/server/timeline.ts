/** Queries the timeline (changes and failures) for the dashboard's history pages. */

import type { TimelineEntry } from '../../api/kinds/history/journal-entry.ts';
import { queryTimeline } from '../../operations/history/timeline.ts';
import type { ClusterAccess } from '../../operations/objects/cluster-access.ts';

const maxEntries = 1000;

/**
 * Returns the timeline of one object, or of the cluster. The cluster's timeline omits task entries unless
 * they report a failure.
 */
export async function timelineEntries(
  access: ClusterAccess,
  { target, namespace, from }: { target: string | undefined; namespace: string | undefined; from: number },
  signal: AbortSignal,
): Promise<TimelineEntry[]> {
  const selection = target === undefined ? { targets: [], only: 'notable' as const } : { targets: [target] };
  const { entries } = await queryTimeline(
    access,
    { ...selection, namespace, from, limit: maxEntries },
    signal,
  );
  return entries.map((entry) => {
    const { time, kind, name, what, details, user, isWarning, uid, node, containers } = entry;
    return {
      time,
      kind,
      name,
      what,
      details,
      ...(entry.namespace === undefined ? {} : { namespace: entry.namespace }),
      ...(user === undefined ? {} : { user }),
      ...(isWarning ? { isWarning } : {}),
      ...(what === 'Ended' && uid && node && containers?.length ? { ended: { uid, node, containers } } : {}),
    };
  });
}
