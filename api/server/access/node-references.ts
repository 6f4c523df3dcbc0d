/**
 * Which namespaces, ConfigMaps and Secrets a node may read: those that tasks bound to it, and not over, refer to; of what they were before, only
 * what such a task has.
 */

import { publicNamespace } from '../../kinds/access/cluster-info.ts';
import { systemNamespace } from '../../kinds/names.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal, type TaskPhase } from '../../kinds/tasks/task-phase.ts';
import { taskReferences } from '../../kinds/tasks/task-references.ts';
import { pinsOf } from '../../kinds/tasks/task-settings.ts';
import type { KindTable } from '../objects/kind-table.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

interface Reference {
  plural: string;
  namespace: string | undefined;
  name: string;
  /** A revision of the past. */
  asOf?: number | undefined;
}

/** Looked up in the watch cache. The nodes of tasks are indexed with them, so only a node's own are parsed. */
export function isReferencedFrom(
  { cache, kinds }: { cache: WatchCache; kinds: KindTable },
  node: string,
  { plural, namespace, name, asOf }: Reference,
): boolean {
  // What is there may be for everybody.
  if (namespace === publicNamespace && plural === 'configmaps') return true;
  const isNamespace = plural === 'namespaces';
  if (isNamespace && name === systemNamespace) return true;
  const taskNamespace = isNamespace ? name : namespace;
  const tasks = kinds.byPlural('gantry.dev', 'v1', 'tasks');
  if (!tasks || taskNamespace === undefined) return false;
  for (const cached of cache.kind(tasks.kind).list({ namespace: taskNamespace })) {
    if (cached.field(tasks.kind, 'spec.nodeName') !== node) continue;
    if (isTerminal(cached.field(tasks.kind, 'status.phase') as TaskPhase | undefined)) continue;
    if (isNamespace) return true;
    const { metadata, spec } = cached.parse() as unknown as Task;
    const { configMaps, secrets } = taskReferences(spec);
    if (!(plural === 'secrets' ? secrets : configMaps).has(name)) continue;
    const pin = asOf === undefined ? undefined : pinsOf(metadata).get(`${plural.slice(0, -1)}/${name}`);
    if (asOf === undefined || pin?.revision === String(asOf)) return true;
  }
  return false;
}
