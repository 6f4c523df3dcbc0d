/** The names and the health of a FleetDeployment, which clients can use without loading its schema. */
import { type Condition, conditionOf } from '../../meta/conditions.ts';
import { fromCondition, type Health, health } from '../../meta/health.ts';
import type { KubeObject } from '../../meta/object-meta.ts';

/** Label on objects in a member cluster, set by the hub. The name of the object's FleetDeployment. */
export const fleetDeploymentLabel = 'gantry.dev/fleet-deployment';

/** Finalizer on FleetDeployment, set by the hub. Keeps it until its objects in the members are deleted. */
export const memberObjectsFinalizer = 'gantry.dev/member-objects';

/** The reason of the Progressing condition once every reachable cluster runs its share of the current template. */
export const rolloutCompleteReason = 'RolloutComplete';

interface Reported extends KubeObject {
  status: { observedGeneration?: number; conditions?: Condition[] };
}

export function fleetDeploymentHealth({ metadata, status }: Reported): Health {
  const [progressing, degraded, available] = ['Progressing', 'Degraded', 'Available'].map((type) =>
    conditionOf(status.conditions, type),
  );
  if (!progressing || status.observedGeneration !== metadata.generation)
    return health('Progressing', 'Reconciling', 'the controller has not seen the last change yet');
  const severity = available?.status === 'False' ? 'Unavailable' : 'Degraded';
  if (progressing.status === 'False') return fromCondition(severity, progressing);
  if (degraded?.status === 'True') return fromCondition(severity, degraded);
  return progressing.reason === rolloutCompleteReason
    ? health('Healthy', 'Available', progressing.message)
    : fromCondition('Progressing', progressing);
}
