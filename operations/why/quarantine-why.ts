/**
 * Finds out whether an object is in quarantine (client/quarantine). Only administrators may read the records, so
 * this reads the events that the components repeat for as long as they hold an object.
 */
import { Event } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { quarantinedReason, releasedReason, repeatEventMs } from '../../client/quarantine/records.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Cause } from './causes/finding.ts';

/** Returns the cause if one of `objects` is quarantined. All of them must be in one namespace. */
export async function quarantineCause(
  objects: readonly KubeObject[],
  { client, clock }: { client: Client; clock: Clock },
): Promise<Cause | undefined> {
  const namespace = objects.find(({ metadata }) => metadata.namespace)?.metadata.namespace ?? 'default';
  const eventsOf = async (reason: string): Promise<Event[]> => {
    try {
      const { items } = await client.list(Event, { namespace, fieldSelector: `reason=${reason}` });
      return items.filter((event) =>
        objects.some(({ metadata }) => metadata.uid === event.involvedObject.uid),
      );
    } catch (error) {
      if (hasReason(error, 'Forbidden')) return [];
      throw error;
    }
  };
  const holds = (await eventsOf(quarantinedReason)).filter(
    ({ lastTimestamp = '' }) => clock.now() - Date.parse(lastTimestamp) < 2 * repeatEventMs,
  );
  const releases = holds.length > 0 ? await eventsOf(releasedReason) : [];
  const revisionOf = ({ metadata }: Event): number => Number(metadata.resourceVersion);
  const isReleased = (hold: Event): boolean =>
    releases.some(
      (one) => one.involvedObject.uid === hold.involvedObject.uid && revisionOf(one) > revisionOf(hold),
    );
  const [latest] = holds.filter((hold) => !isReleased(hold)).sort((a, b) => revisionOf(b) - revisionOf(a));
  return latest && { reason: quarantinedReason, message: latest.message ?? '' };
}
