/**
 * The `replicas` of a workload that an autoscaler scales are the autoscaler's: applying a manifest that says what it said before,
 * or nothing any more, leaves them alone. Another number is a wish, and so is none at all, which turns the autoscaler off.
 */
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { isJsonObject } from '../../lib/json.ts';
import { autoscalersOf } from '../jobs/autoscalers.ts';
import type { Json } from './canonical-json.ts';
import type { WantedObject } from './manifest-objects.ts';
import { lastAppliedOf } from './three-way-merge.ts';

interface Patch {
  body: Json;
  /** What was left out of it, and why. */
  warning?: string;
}

/** `body`: the merge patch from `live` to what is wanted. */
export async function sparingReplicas(
  client: Client,
  { resource: { group, kind }, object }: WantedObject,
  { live, body }: { live: AnyObject; body: Json },
): Promise<Patch> {
  const { namespace, name } = live.metadata;
  const [wanted, before, now] = [object, lastAppliedOf(live), live].map(replicasOf);
  const isUnsaid = wanted === undefined || (wanted === before && wanted !== 0);
  if (replicasOf(body) === undefined || !isUnsaid || !now || namespace === undefined) return { body };
  const [autoscaler] = await autoscalersOf(client, { group, kind, namespace, name });
  if (!autoscaler) return { body };
  const { spec: changes, ...others } = body;
  const { replicas: _spared, ...spec } = changes as Json;
  const warning = `keeps its ${now} replicas, which autoscaler ${autoscaler.metadata.name} sets: the manifest needs none`;
  return {
    body: Object.keys(spec).length === 0 ? others : { ...others, spec },
    ...(wanted === undefined ? {} : { warning }),
  };
}

function replicasOf({ spec }: { spec?: unknown } = {}): unknown {
  return isJsonObject(spec) ? spec['replicas'] : undefined;
}
