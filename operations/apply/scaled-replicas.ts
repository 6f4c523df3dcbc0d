/**
 * Prevents `apply` from overwriting a `replicas` value that an autoscaler manages. The live value is kept if
 * the manifest omits `replicas`, or if the manifest has the same value as in the last apply. If the
 * manifest's value has changed, it is applied. A value of 0 is always applied, and turns the autoscaler off.
 */
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { isJsonObject } from '../../lib/json.ts';
import { autoscalersOf } from '../jobs/autoscalers.ts';
import type { Json } from './canonical-json.ts';
import type { DesiredObject } from './manifest-objects.ts';
import { lastAppliedOf } from './three-way-merge.ts';

interface Patch {
  body: Json;
  /**
   * A warning for the user. Set if `replicas` was left out of the patch because an autoscaler manages that
   * field.
   */
  warning?: string;
}

/**
 * Removes `replicas` from a merge patch if an autoscaler manages that field. `body` is the patch, which turns
 * `live` into the desired object.
 */
export async function omitAutoscaledReplicas(
  client: Client,
  { resource: { group, kind }, object }: DesiredObject,
  { live, body }: { live: AnyObject; body: Json },
): Promise<Patch> {
  const { namespace, name } = live.metadata;
  const [wanted, before, now] = [object, lastAppliedOf(live), live].map(replicasOf);
  const isLeftToAutoscaler = wanted === undefined || (wanted === before && wanted !== 0);
  if (replicasOf(body) === undefined || !isLeftToAutoscaler || !now || namespace === undefined)
    return { body };
  const [autoscaler] = await autoscalersOf(client, { group, kind, namespace, name });
  if (!autoscaler) return { body };
  const { spec: changes, ...others } = body;
  const { replicas: _spared, ...spec } = changes as Json;
  const warning = `keeps its ${now} replicas, because autoscaler ${autoscaler.metadata.name} manages them; remove replicas from the manifest`;
  return {
    body: Object.keys(spec).length === 0 ? others : { ...others, spec },
    ...(wanted === undefined ? {} : { warning }),
  };
}

function replicasOf({ spec }: { spec?: unknown } = {}): unknown {
  return isJsonObject(spec) ? spec['replicas'] : undefined;
}
