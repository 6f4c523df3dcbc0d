/**
 * Names the PersistentVolumeClaim behind a task's volume, which is either one that the author chose or one that
 * is created for an `ephemeral` volume. Pure functions.
 */
import type { Volume } from './task-volumes.ts';
import { claimTemplateOf, referenceOf } from './volume-references.ts';

export interface ClaimSource {
  claimName: string;
  readOnly?: boolean | undefined;
}

export function claimSourceOf(task: { metadata: { name: string } }, volume: Volume): ClaimSource | undefined {
  if (claimTemplateOf(volume)) return { claimName: `${task.metadata.name}-${volume.name}` };
  const claim = referenceOf(volume, 'PersistentVolumeClaim');
  return claim && { claimName: claim.name, readOnly: claim.readOnly };
}

/** Returns the names of the claims of the task's `ephemeral` volumes. The task may use them only if it owns them. */
export function ephemeralClaimsOf(task: {
  metadata: { name: string };
  spec: { volumes?: Volume[] };
}): string[] {
  return (task.spec.volumes ?? []).flatMap((volume) =>
    claimTemplateOf(volume) ? [claimSourceOf(task, volume)!.claimName] : [],
  );
}

/** The phrase that follows the name of an ephemeral volume's claim if that claim has another owner. */
export const foreignClaimProblem = 'was not created for this task, so its ephemeral volume cannot use it';
