/**
 * Deletes the suspended copies that an interrupted dispatch left in a member cluster. It never deletes a copy that
 * was started, so members keep their work even if the hub loses its data.
 */

import { Job } from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { deleteJob } from '../../workloads/job/act.ts';
import type { Member } from '../members/member.ts';
import { type MemberPool, withSources } from '../members/pool.ts';
import { type Copy, copyResources, isAbandoned, preparedFor } from './copy.ts';

/** How long to wait before checking a job's copy in a member. Most copies have started by then and need no check. */
const checkAfterMs = 5_000;

export function abandonedCopyController(pool: MemberPool): ControllerDefinition {
  const keysOf = (copy: Copy, _caches: Caches, { name }: Member): string[] =>
    preparedFor(copy) ? [`${name}/${keyOf(copy)}`] : [];
  const definition = controller(Job)
    .when(() => false)
    .options({ name: 'abandoned-copies', gatherMs: checkAfterMs })
    .reconcileKey((_key, context) => collect(pool, context));
  return withSources(definition, ...copyResources.map((resource) => pool.watches(resource, keysOf)));
}

async function collect(
  pool: MemberPool,
  { key, cache, client }: ReconcileContext,
): Promise<Result | undefined> {
  const [cluster = '', namespace, name = ''] = key.split('/');
  const member = pool.ready(cluster);
  // Retry only while connected. After a reconnect, the member's watches report all its copies again.
  if (!member) return pool.isConnected(cluster) ? { requeueAfterMs: checkAfterMs } : undefined;
  let result: Result | undefined;
  for (const resource of copyResources) {
    const copy = member.cached(resource, { namespace, name });
    if (!copy || !preparedFor(copy)) continue;
    // The cache can be stale, so the API server must confirm before the copy is deleted.
    if (
      isAbandoned(copy, cache(Job).get({ namespace, name })) &&
      isAbandoned(copy, await client.get(Job, { namespace, name }).catch(undefinedIfNotFound))
    )
      await deleteJob(copy, member.client, resource);
    else result = { requeueAfterMs: checkAfterMs };
  }
  return result;
}
