/**
 * Converts a node's memory, disk and PID pressure conditions to NoSchedule taints, and removes the taint of a new
 * node once it is ready. Pure functions.
 */
import type { Taint } from '../../../api/kinds/nodes/node.ts';
import { taints } from '../../../api/kinds/nodes/taints.ts';
import type { Node } from '../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';

const keys: Readonly<Record<string, string>> = {
  MemoryPressure: taints.memoryPressure,
  DiskPressure: taints.diskPressure,
  PIDPressure: taints.pidPressure,
};

/** Returns the node's full desired list of taints, or undefined if its taints are already correct. */
export function conditionTaints({ spec, status }: Node): Taint[] | undefined {
  const present = spec.taints ?? [];
  const wanted = Object.entries(keys)
    .filter(([condition]) => isConditionTrue(status.conditions, condition))
    .map(([, key]) => key);
  const ours = new Set(Object.values(keys));
  const isReady = isConditionTrue(status.conditions, 'Ready');
  const kept = present.filter(({ key, effect }) =>
    key === taints.notReady ? !isReady || effect !== 'NoSchedule' : !ours.has(key) || wanted.includes(key),
  );
  const missing = wanted.filter((key) => !present.some((taint) => taint.key === key));
  if (kept.length === present.length && missing.length === 0) return undefined;
  return [...kept, ...missing.map((key) => ({ key, effect: 'NoSchedule' as const }))];
}
