/**
 * The `spec.scale` with which the application controller lets a deployer sleep. A job keeps it while it is awake, so that
 * the nodes hold a webhook's connection at every moment. Pure functions that load no schema.
 */
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { names } from '../names.ts';

export const deployerScales = {
  asleep: { min: 0, max: 1, idleAfter: '10s' },
  awake: { min: 0, max: 1, idleAfter: '8760h' },
} as const;

export type SleepState = keyof typeof deployerScales;

interface ScaledJob {
  metadata: ObjectMeta;
  spec: { scale?: { min: number; max: number; idleAfter?: string } };
}

/** Returns undefined for a job that is no deployer, that has never slept, or whose scale a user has set. */
export function sleepStateOf({ metadata, spec: { scale } }: ScaledJob): SleepState | undefined {
  const isDeployer = metadata.ownerReferences?.some(({ kind }) => kind === names.Application.kind);
  if (!isDeployer || scale?.min !== 0 || scale.max !== 1) return undefined;
  return (['asleep', 'awake'] as const).find((state) => deployerScales[state].idleAfter === scale.idleAfter);
}
