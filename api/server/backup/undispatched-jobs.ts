/**
 * Marks the jobs of a backup that were still waiting for a member cluster. The hub may have dispatched them since,
 * so it must search its members before it dispatches them again (controllers/fleet/jobs/restored.ts).
 */
import { names } from '../../kinds/names.ts';
import type { Job } from '../../kinds/resources.ts';
import { kindId, parseStoreKey } from '../objects/keys.ts';
import { encodeObject } from '../objects/object-bytes.ts';
import type { Entry } from './registry-state.ts';

/** Sets `status.dispatch.restored`. This does not affect a job that still exists, as a restore keeps its status. */
export function markIfUndispatched(entry: Entry): Entry {
  const key = parseStoreKey(entry.key);
  if (key.type !== 'object' || key.kindId !== kindId(names.Job)) return entry;
  const job: Job = JSON.parse(entry.value.toString());
  if (!job.spec.placement || job.status.dispatch?.uid) return entry;
  const dispatch = { attempt: job.status.dispatch?.attempt ?? 0, restored: true };
  return { ...entry, value: encodeObject({ group: '' }, { ...job, status: { ...job.status, dispatch } }) };
}
