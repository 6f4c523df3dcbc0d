/** Finds the objects that were changed shortly before a failure, although nothing on the request's path names them. */
import { systemNamespace } from '../../../api/kinds/names.ts';
import { builtinResources } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { journalOf } from '../../history/journal.ts';
import { idKey, type ObjectId } from '../diagnosis.ts';
import type { Investigation } from '../investigation.ts';
import { clockSkewMs } from './onset.ts';

const windowMs = 600_000;
/** For each namespace, and for the cluster's own objects. */
const maxObjects = 12;

/** Covers the namespace, and also the cluster's own objects and system tasks if the user may read their timeline. */
export async function readNearbyChanges(
  { namespace, onsetMs }: { namespace: string | undefined; onsetMs: number },
  investigation: Investigation,
): Promise<ObjectId[]> {
  const { client, clock } = investigation.scope;
  const endMs = Math.floor(Number.isNaN(onsetMs) ? clock.now() : onsetMs + clockSkewMs);
  const range = { from: Math.max(0, endMs - windowMs), to: endMs, notable: true };
  const timeout = new AbortController();
  const timer = clock.after(investigation.timeoutMs, () => timeout.abort());
  const found = new Map<string, ObjectId>();
  const read = async (scope: { namespace?: string }): Promise<void> => {
    for await (const entry of journalOf(client, { ...range, ...scope }, timeout.signal)) {
      const isInReach = [undefined, namespace, systemNamespace].includes(entry.namespace);
      if (!entry.user || !isInReach || (entry.namespace === undefined && isRoutine(entry))) continue;
      for (const { apiVersion, kind } of builtinResources.filter((each) => each.kind === entry.kind)) {
        const id = {
          apiVersion,
          kind,
          ...(entry.namespace && { namespace: entry.namespace }),
          name: entry.name,
        };
        found.delete(idKey(id));
        found.set(idKey(id), id);
      }
    }
  };
  try {
    await read({}).catch((error: unknown) => {
      if (!hasReason(error, 'Forbidden') || namespace === undefined) throw error;
      // This is the normal case for a tenant, and so gets no warning.
      return read({ namespace });
    });
  } finally {
    timer.cancel();
  }
  return [...Map.groupBy([...found.values()], (id) => id.namespace).values()].flatMap((ids) =>
    ids.slice(-maxObjects),
  );
}

/** The components create volumes and default objects all the time. */
const isRoutine = ({ user = '', what }: { user?: string; what: string }): boolean =>
  user.startsWith('system:') && what !== 'Changed';
